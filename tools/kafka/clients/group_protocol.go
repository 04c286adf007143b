package clients

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/kafka/cli"
)

// usesConsumerProtocol reports whether a config selects the protocol of KIP-848.
func usesConsumerProtocol(props map[string]string) bool {
	return strings.EqualFold(props["group.protocol"], "consumer")
}

// protocolOptions translates group.protocol and group.remote.assignor.
func protocolOptions(s *clientConfig) []kgo.Opt {
	if !usesConsumerProtocol(s.of) {
		if protocol := s.of["group.protocol"]; protocol != "" && !strings.EqualFold(protocol, "classic") {
			s.err = &cli.ArgumentError{Reason: "Invalid value " + protocol +
				" for configuration group.protocol: String must be one of (case insensitive): CLASSIC, CONSUMER"}
		}
		return nil
	}
	// The first balancer names the coordinator's assignor. The client falls back to the classic
	// protocol if the broker lacks this one.
	offered := []kgo.GroupBalancer{kgo.CooperativeStickyBalancer(), kgo.RangeBalancer()}
	if choice(s, "group.remote.assignor", "uniform", []named[bool]{{"uniform", false}, {"range", true}}) {
		offered[0], offered[1] = offered[1], offered[0]
	}
	return []kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(offered...)}
}

// errNoConsumerProtocol is a broker's lack of ConsumerGroupHeartbeat version 1.
var errNoConsumerProtocol = fmt.Errorf("%w Use group.protocol=classic, "+
	"or add consumer to the brokers' group.coordinator.rebalance.protocols", kerr.UnsupportedVersion)

// requireConsumerProtocol waits until a broker responds or ctx ends, and fails if the broker does
// not have the protocol.
func requireConsumerProtocol(ctx context.Context, client *kgo.Client) error {
	for {
		resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
		var refused *kerr.Error
		switch {
		case errors.As(err, &refused) && !refused.Retriable:
			return err
		case err != nil:
		case slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == int16(kmsg.ConsumerGroupHeartbeat) && k.MaxVersion >= 1
		}):
			return nil
		default:
			return errNoConsumerProtocol
		}
		if !wait.For(ctx, time.Second) {
			return nil
		}
	}
}

// fallbackWarning warns once when a client that was to use the consumer protocol sends JoinGroup.
type fallbackWarning struct {
	cmd  cli.Command
	once sync.Once
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (w *fallbackWarning) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.JoinGroup) {
		w.once.Do(func() {
			fmt.Fprintf(w.cmd.Stderr, "%sThe cluster does not support group.protocol=consumer; using the classic protocol (%s)\n",
				w.cmd.LogLine("WARN"), w.cmd.Class)
		})
	}
}
