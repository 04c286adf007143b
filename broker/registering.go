package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/broker/api/restarts"
	"barnabas/broker/logdirs"
	"barnabas/config"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/sharestate"
	"barnabas/zkstate"
	"barnabas/zkstate/brokerstate"
)

// Register creates the broker's ephemeral znode in the current session. It waits for the znode of a
// previous process to expire, and fails if another live process has the id.
func (b *Broker) Register(ctx context.Context) error {
	b.registration.Lock()
	defer b.registration.Unlock()
	reg, err := b.currentRegistration()
	if err != nil {
		return err
	}
	stat, err := b.zk.RegisterEphemeral(ctx, zkstate.BrokerIDPath(b.brokerID), reg.Encode())
	if err != nil {
		return err
	}
	b.registration.endpoints.Store(&reg.Endpoints)
	b.epoch.Store(stat.Czxid)
	b.replicas.SetBrokerEpoch(stat.Czxid)
	b.state.CompareAndSwap(stateStarting, stateRunning)
	b.gate.Open()
	b.log.Infof("Registered broker %d at path %s with addresses %s, broker epoch %d, in cluster %s",
		b.brokerID, zkstate.BrokerIDPath(b.brokerID), formatEndpoints(reg.Endpoints), stat.Czxid, b.clusterID)
	b.sessionFiles.Save(b.logs.Dirs(), stat.EphemeralOwner)
	if b.authorizer != nil {
		b.authorizer.Registered(ctx, b.brokerID, stat.Czxid)
	}
	b.mirrors.Registered()
	b.tiered.Registered(ctx, b.zk, b.brokerID, stat.Czxid)
	b.noteRunning(ctx)
	b.rememberRacks(ctx)
	return nil
}

// rememberRacks stores the racks of the registered brokers, for plans that are made while one is down.
// After a failure the next registration of any broker stores them.
func (b *Broker) rememberRacks(ctx context.Context) {
	err := brokerstate.Store{ZK: b.zk}.RememberRacks(ctx)
	if err != nil && ctx.Err() == nil && !errors.Is(err, zkstate.ErrSessionExpired) && !errors.Is(err, zkstate.ErrClosed) {
		b.log.WithError(err).Warn("Could not store the brokers' racks in ZooKeeper")
	}
}

// AnnounceJMX puts a JMX port into the broker's registration. It is called before Serve.
func (b *Broker) AnnounceJMX(port int) { b.jmxPort = int32(port) }

// currentRegistration builds this broker's registration from the current config.
func (b *Broker) currentRegistration() (zkstate.Broker, error) {
	endpoints, err := b.listeners.Endpoints()
	reg := zkstate.Broker{ID: b.brokerID, Version: 5, Endpoints: endpoints, JMXPort: cmp.Or(b.jmxPort, -1), TimestampMs: time.Now().UnixMilli()}
	if b.values.ProtocolVersion("inter.broker.protocol.version") < config.V2_7IV0 {
		reg.Version = 4
	}
	if b.values.ConsumerProtocol() {
		reg.Features = map[string]zkstate.FeatureRange{zkstate.ConsumerProtocolFeature: {Min: 1, Max: 1}}
	}
	if b.values.ShareGroups() {
		reg.Features[sharestate.Feature] = zkstate.FeatureRange{Min: 1, Max: 1}
	}
	if rack := b.values.String("broker.rack"); rack != "" {
		reg.Rack = &rack
	}
	return reg, err
}

// updateAdvertisedListeners updates the registration after advertised.listeners has changed. An
// unregistered broker does nothing: its next registration has the new addresses.
func (b *Broker) updateAdvertisedListeners(ctx context.Context) {
	b.registration.Lock()
	defer b.registration.Unlock()
	reg, err := b.currentRegistration()
	if !b.registered() || err == nil && slices.Equal(reg.Endpoints, *b.registration.endpoints.Load()) {
		return
	}
	if err == nil {
		_, err = b.zk.One(ctx, zkstate.Set(zkstate.BrokerIDPath(b.brokerID), reg.Encode(), zkstate.AnyVersion))
	}
	if errors.Is(err, zkstate.ErrNoNode) {
		return
	}
	if err != nil {
		b.log.WithError(err).Error("Could not update the advertised listeners in ZooKeeper; the previous addresses stay registered")
		return
	}
	b.registration.endpoints.Store(&reg.Endpoints)
	b.log.Infof("Updated the advertised listeners in ZooKeeper to %s", formatEndpoints(reg.Endpoints))
}

// advertisedAddresses returns the registered host:port of each listener, without waiting for ZooKeeper.
func (b *Broker) advertisedAddresses() map[string]string {
	addresses := map[string]string{}
	if endpoints := b.registration.endpoints.Load(); endpoints != nil {
		for _, e := range *endpoints {
			addresses[e.Listener] = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		}
	}
	return addresses
}

// formatEndpoints formats endpoints as in server.properties.
func formatEndpoints(endpoints []zkstate.Endpoint) string {
	var uris []string
	for _, e := range endpoints {
		uris = append(uris, config.Listener{Name: e.Listener, Host: e.Host, Port: int(e.Port)}.URI())
	}
	return strings.Join(uris, ",")
}

// announceStop tells the other brokers that this one is stopped on purpose, unless it has failed.
func (b *Broker) announceStop(ctx context.Context) {
	if logdirs.CheckAnyUsable(b.logs.Dirs()) == nil {
		restarts.Announce(ctx, extension.Stopping{Broker: b.brokerID, Epoch: b.BrokerEpoch()}, b.cluster.Load().BrokerIDs(), b.lagPeers)
	}
}

// SessionExpired records that this broker's registration in ZooKeeper is gone. The broker keeps
// serving the partitions that it leads, with their last known ISRs. It cannot change an ISR, and is
// fenced once another leader is elected.
func (b *Broker) SessionExpired() { b.epoch.Store(noBrokerEpoch) }

// SessionClosed removes the files that record the ZooKeeper session. Call it after Stop, once the
// session is closed: the next process then has no previous session to close. They stay if ZooKeeper
// was unreachable, since a restarted ZooKeeper gives the session another timeout.
func (b *Broker) SessionClosed() {
	last := b.zk.LastEvent()
	if !b.stoppedWithoutZooKeeper && last != zkstate.Disconnected && last != zkstate.SessionLapsed {
		b.sessionFiles.Remove(b.logs.Dirs())
	}
}

// BrokerEpoch implements api.BrokerEpoch: the czxid of the registration.
func (b *Broker) BrokerEpoch() int64 { return b.epoch.Load() }

func (b *Broker) registered() bool { return b.epoch.Load() != noBrokerEpoch }

// AdvertisedBetweenBrokers returns the advertised host:port of the inter-broker listener.
func (b *Broker) AdvertisedBetweenBrokers() (string, error) {
	endpoints, err := b.listeners.Endpoints()
	if err != nil {
		return "", err
	}
	name := b.values.InterBrokerListener()
	for _, e := range endpoints {
		if e.Listener == name {
			return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), nil
		}
	}
	return "", fmt.Errorf("inter-broker listener %s is not in advertised.listeners", name)
}

// Addr is the address that a listener is bound to.
func (b *Broker) Addr(listener string) net.Addr { return b.listeners.Server.Addr(listener) }
