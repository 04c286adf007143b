package zkstate

import "context"

// ACLRangesPath has a child for each broker that has enforced ACLs whose host is a CIDR range
// (KIP-1276), with the broker epoch of that registration. Kafka 3.9 stores such
// ACLs and ignores them. A registration cannot say this itself: it has no features below
// inter.broker.protocol.version 2.7, and is gone while the broker is down.
const ACLRangesPath = "/cluster/barnabas_acl_ranges"

// DeclareACLRanges records that the broker with this registration enforces CIDR ranges.
func (c *Client) DeclareACLRanges(ctx context.Context, broker int32, brokerEpoch int64) error {
	return c.declare(ctx, ACLRangesPath, broker, brokerEpoch)
}

// BrokersIgnoringACLRanges returns, in order, the registered brokers that have not declared CIDR
// ranges in this registration, and the brokers that are down, have replicas and never declared them.
func (c *Client) BrokersIgnoringACLRanges(ctx context.Context) (live, down []int32, err error) {
	return c.undeclared(ctx, ACLRangesPath, true)
}
