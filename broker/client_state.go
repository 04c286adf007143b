package broker

import (
	"context"

	"barnabas/broker/accounting"
	"barnabas/broker/coordinator/footprint"
	"barnabas/internal/base/logging"
	"barnabas/internal/host/memory"
	"barnabas/internal/protocol/extension"
)

func (b *Broker) newLimitMonitor() *accounting.LimitMonitor {
	return accounting.NewLimitMonitor(accounting.LimitSources{
		State:         b.measureClientState,
		Buffers:       b.bufferBytes,
		ConnectionUse: b.listeners.Server.ConnectionUse,
		OpenConns:     b.listeners.Server.OpenConns,
		Clients:       b.clients,
		Log:           logging.Part(b.log, "api"),
	})
}

// measureClientState returns the count and the bytes of each kind of state that clients create. It
// fails if a coordinator does not respond before ctx ends.
func (b *Broker) measureClientState(ctx context.Context) (map[extension.StateKind]accounting.Amount, error) {
	groups, err := b.groups.Footprint(ctx)
	if err != nil {
		return nil, err
	}
	transactions, err := b.transactions.Footprint(ctx)
	if err != nil {
		return nil, err
	}
	sessions := footprint.FetchSessions(b.dispatcher.FetchSessions())
	if b.shares.service != nil {
		count, partitions, _ := b.shares.service.Sizes()
		sessions.Add(footprint.ShareSessions(count, partitions), 1)
	}
	producers, server := b.logs.ProducerIDs(), b.listeners.Server
	return map[extension.StateKind]accounting.Amount{
		extension.ProducerIDs:      {Count: int64(producers.Count), Bytes: producers.Bytes},
		extension.TransactionalIDs: {Count: transactions.Count, Bytes: transactions.Bytes},
		extension.Groups:           {Count: groups.Groups.Count, Bytes: groups.Groups.Bytes + groups.Offsets.Bytes},
		extension.Members:          {Count: groups.Members.Count, Bytes: groups.Members.Bytes},
		extension.Sessions:         {Count: sessions.Count, Bytes: sessions.Bytes},
		extension.Connections:      {Count: int64(server.Connections()), Bytes: server.ReadMemory(memory.Connections).Used},
	}, nil
}

// bufferBytes returns the memory of requests in progress. The memory account bounds it, and the finding
// memory_short covers it.
func (b *Broker) bufferBytes() (bytes int64) {
	for _, kind := range memory.ClientFacing {
		bytes += b.listeners.Server.ReadMemory(kind).Used
	}
	return bytes
}

// clientState is the part of a liveness response about the state of clients.
func (b *Broker) clientState() *extension.ClientState {
	state, v := b.limits.Report(), b.configs.Values()
	state.ProducerIDExpirationMs = v.Int("producer.id.expiration.ms")
	state.IPOverrides = v.String("max.connections.per.ip.overrides")
	return state
}

// connectionsFull is for the failure detector, which is created before the monitor and runs after it.
func (b *Broker) connectionsFull() extension.ConnectionsFull { return b.limits.ConnectionsFull() }
