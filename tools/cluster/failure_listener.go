package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster/listenerprobe"
	"barnabas/tools/cluster/requestfailure"
)

// checkListeners returns the first failed address that shows the security protocol which the client
// suspects. earlier is the client's guess for the command's own request: the check's request may have
// ended too soon for a guess.
func (c *Cluster) checkListeners(ctx context.Context, failures map[string]error, earlier requestfailure.Mismatch) requestfailure.Listener {
	for _, address := range slices.Sorted(maps.Keys(failures)) {
		suspected := requestfailure.Listener{Address: address, Mismatch: cmp.Or(requestfailure.Guess(failures[address]), earlier)}
		shown := false
		switch suspected.Mismatch {
		case requestfailure.NeedsTLS:
			shown = listenerprobe.ServesTLS(ctx, address)
		case requestfailure.NeedsPlaintext:
			shown = listenerprobe.ServesPlaintext(ctx, address)
		case requestfailure.NeedsSASL:
			suspected.Mechanisms, _ = withFreshClient(ctx, c.client, address, saslMechanisms)
			shown = len(suspected.Mechanisms) > 0
		}
		if shown {
			return suspected
		}
	}
	return requestfailure.Listener{}
}

// saslMechanisms returns the mechanisms of a listener that waits for a login, and none otherwise.
// Such a listener lists them when it refuses a handshake.
func saslMechanisms(ctx context.Context, via *kgo.Broker) ([]string, error) {
	resp, err := (&kmsg.SASLHandshakeRequest{Mechanism: "NONE"}).RequestWith(ctx, via)
	if err != nil || resp.ErrorCode != kerr.UnsupportedSaslMechanism.Code {
		return nil, err
	}
	return resp.SupportedMechanisms, nil
}
