package zkstate

import "context"

// tieringOffPath has a child for each broker that has applied remote.log.copy.disable and
// remote.log.delete.on.disable (KIP-950). Kafka 3.9 does not start while ZooKeeper has one of
// these topic configs.
const tieringOffPath = "/cluster/barnabas_tiering_off"

// DeclareTieringOff records that the broker with this registration can turn off tiered storage for
// a topic.
func (c *Client) DeclareTieringOff(ctx context.Context, broker int32, brokerEpoch int64) error {
	return c.declare(ctx, tieringOffPath, broker, brokerEpoch)
}

// BrokersIgnoringTieringOff is like BrokersIgnoringACLRanges, for DeclareTieringOff.
func (c *Client) BrokersIgnoringTieringOff(ctx context.Context) (live, down []int32, err error) {
	return c.undeclared(ctx, tieringOffPath, true)
}
