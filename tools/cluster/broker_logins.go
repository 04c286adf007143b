package cluster

import (
	"context"
	"slices"
	"strings"

	"barnabas/config"
	"barnabas/tools/cluster/clients"
	"barnabas/zkstate/admin"
)

// BrokerLogin is a SCRAM user as which brokers are connected to each other.
type BrokerLogin struct{ User, Mechanism string }

// readDeletedBrokerLogins sets DeletedBrokerLogins. What cannot be read is no sign of a deletion.
func (c *Cluster) readDeletedBrokerLogins(ctx context.Context, s *Snapshot) {
	if s.Clients == nil || len(s.ZooKeeper.Failed) > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	var seen []string
	for _, client := range s.Clients.Clients {
		user, named := strings.CutPrefix(client.Principal, "User:")
		if !client.Broker || client.Open == 0 || !named || user == "ANONYMOUS" || slices.Contains(seen, user) {
			continue
		}
		seen = append(seen, user)
		mechanism := c.interBrokerSCRAM(ctx, s, client)
		if mechanism == "" {
			continue
		}
		described, err := c.Users(ctx, user)
		mayHave := func(d admin.ScramDescription) bool {
			return d.Err != nil || slices.ContainsFunc(d.Credentials, func(i admin.ScramInfo) bool { return i.Mechanism.String() == mechanism })
		}
		if err == nil && !slices.ContainsFunc(described, mayHave) {
			s.DeletedBrokerLogins = append(s.DeletedBrokerLogins, BrokerLogin{user, mechanism})
		}
	}
}

// interBrokerSCRAM returns the SCRAM mechanism by which all brokers log in on a client's listener, or "".
func (c *Cluster) interBrokerSCRAM(ctx context.Context, s *Snapshot, client *clients.Client) (mechanism string) {
	const key, protocols = "sasl.mechanism.inter.broker.protocol", "listener.security.protocol.map"
	ofListener := config.OnListener(client.Listener, key)
	for _, b := range s.Brokers {
		if s.Silent[b.ID] != nil {
			continue
		}
		configs, err := c.brokerConfigs(ctx, b.ID, key, ofListener, protocols)
		values := map[string]string{}
		for _, one := range configs {
			if one.Value != nil {
				values[one.Name] = *one.Value
			}
		}
		own, found := values[ofListener]
		if !found {
			own = values[key]
		}
		usesSASL := slices.ContainsFunc(config.SplitList(values[protocols]), func(pair string) bool {
			return strings.HasPrefix(strings.ToUpper(strings.ReplaceAll(pair, " ", "")), client.Listener+":SASL_")
		})
		if err != nil || !usesSASL || !strings.HasPrefix(own, "SCRAM-") || mechanism != "" && own != mechanism {
			return ""
		}
		mechanism = own
	}
	return mechanism
}
