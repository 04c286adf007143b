package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/acl"
)

// checkACLHost returns why an ACL for a host cannot be created, or nil. enforced returns the result
// of checkRangesAreEnforced.
func checkACLHost(host string, enforced func() error) error {
	if !acl.IsRange(host) {
		return nil
	}
	if _, err := acl.ParseRange(host); err != nil {
		return newError(kerr.InvalidRequest, "Invalid CIDR notation '%.100s': %v", host, err)
	}
	return enforced()
}

// checkRangesAreEnforced fails if a broker would ignore a CIDR range. The error code is that of
// Kafka 4.4 below the metadata version that has ranges.
func (a *ACLs) checkRangesAreEnforced(ctx context.Context) error {
	const needs = "CIDR-based ACL host patterns require support for ranges and an authorizer on every broker; "
	live, down, err := a.zk.BrokersIgnoringACLRanges(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("reading which brokers enforce CIDR ranges: %w", err)
	case len(live) > 0:
		return newError(kerr.UnsupportedVersion, needs+"brokers %v would ignore this ACL", live)
	case len(down) > 0:
		return newError(kerr.UnsupportedVersion, needs+"brokers %v are down, have replicas, and may ignore this ACL when they return", down)
	}
	return nil
}
