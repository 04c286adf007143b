package zkstate

import "context"

// mirrorsPath has a child for each mirror, with its encrypted secrets.
const mirrorsPath = "/cluster/barnabas_mirrors"

// mirroringPath has a child for each broker that has known mirrors. Kafka would
// accept writes to a mirrored topic.
const mirroringPath = "/cluster/barnabas_mirroring"

// DeclareMirroring records that the broker with this registration knows mirrors.
func (c *Client) DeclareMirroring(ctx context.Context, broker int32, brokerEpoch int64) error {
	return c.declare(ctx, mirroringPath, broker, brokerEpoch)
}

// BrokersIgnoringMirrors is like BrokersIgnoringACLRanges, for DeclareMirroring. It reads all topics to
// find the brokers that are down, and does so only if withDown is set.
func (c *Client) BrokersIgnoringMirrors(ctx context.Context, withDown bool) (live, down []int32, err error) {
	return c.undeclared(ctx, mirroringPath, withDown)
}
