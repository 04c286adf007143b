package environment

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"barnabas/config"
)

// SingleNode is a broker whose variables make it the only node of a KRaft cluster, as those of
// Testcontainers do. It runs on a ZooKeeper in its own process.
type SingleNode struct {
	DataDir   string // ZooKeeper's: a log directory, so that one volume keeps both
	ClusterID string // "" to generate one
}

const noKRaft = "Barnabas has no KRaft, and replaces it only for a single node that starts empty"

// singleNode changes KRaft's configs into those of ZooKeeper mode.
func (r *reader) singleNode(set map[string]string) *SingleNode {
	r.checkOnlyNode(set)
	node := &SingleNode{r.singleNodeDir(set), cmp.Or(r.take("CLUSTER_ID"), r.take("KAFKA_KRAFT_CLUSTER_ID"))}
	r.useControllerListener(set)
	maps.DeleteFunc(set, func(key, _ string) bool {
		return hasPrefix(key, "process.roles", "controller.quorum.", "controller.listener.names")
	})
	if set["authorizer.class.name"] == "org.apache.kafka.metadata.authorizer.StandardAuthorizer" {
		set["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
	}
	if cmp.Or(set["node.id"], set["broker.id"]) != "" {
		setDefault(set, "broker.id.generation.enable", "false") // KRaft reserves no ids
	}
	setDefault(set, "group.coordinator.rebalance.protocols", "classic,consumer")
	set["barnabas.last.will.enable"] = "false" // ZooKeeper ends with the broker
	set["zookeeper.connect"] = "127.0.0.1"     // the port is known once ZooKeeper listens
	return node
}

// origin names the variable that sets a config, or else the config.
func (r *reader) origin(key string) string { return cmp.Or(r.origins[key], key) }

func (r *reader) checkOnlyNode(set map[string]string) {
	refuse := func(key, reason string) {
		r.fail("%s %s. %s; for a cluster, remove KRaft's variables and set KAFKA_ZOOKEEPER_CONNECT", r.origin(key), reason, noKRaft)
	}
	const votersKey, serversKey = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
	roles, voters := config.SplitList(set["process.roles"]), config.SplitList(set[votersKey])
	slices.Sort(roles)
	switch {
	case !slices.Equal(roles, []string{"broker", "controller"}):
		refuse("process.roles", "is not broker,controller")
	case set["zookeeper.connect"] != "":
		refuse("process.roles", "is set beside "+r.origin("zookeeper.connect"))
	case len(voters) > 1:
		refuse(votersKey, "has several voters")
	case len(voters) == 0 && set[serversKey] != "":
		refuse(serversKey, "does not say whether this node is the only voter, as "+votersKey+" would")
	case len(voters) == 0 || !strings.HasPrefix(voters[0], cmp.Or(set["node.id"], set["broker.id"])+"@"):
		refuse(votersKey, "does not name this node's id")
	}
}

// singleNodeDir returns ZooKeeper's directory. It refuses logs whose metadata is somewhere else.
func (r *reader) singleNodeDir(set map[string]string) string {
	dirs := config.SplitList(cmp.Or(set["log.dirs"], set["log.dir"]))
	if len(dirs) == 0 || slices.ContainsFunc(dirs, func(dir string) bool { return !strings.HasPrefix(dir, "/") }) {
		r.fail("with %s, KAFKA_LOG_DIRS must have absolute paths", r.origin("process.roles"))
		return ""
	}
	searched := slices.Concat(dirs, config.SplitList(set["metadata.log.dir"]))
	if r.origins["log.dirs"] == "" {
		searched = append(searched, kafkaData, "/tmp/kraft-combined-logs") // the defaults of Apache's image
	}
	for _, dir := range searched {
		meta, _ := r.Properties(path.Join(dir, "meta.properties")) // the broker reports a damaged one
		if strings.TrimSpace(meta["version"]) == "1" || r.firstFile(path.Join(dir, "__cluster_metadata-0")) != "" {
			r.fail("%s has the data of a KRaft node. %s; use an empty volume, and copy the topics with `barnabas mirror`", dir, noKRaft)
			return ""
		}
	}
	for _, dir := range dirs {
		if r.hasEmbeddedData(zooKeeperDirs{data: path.Clean(dir)}) {
			return dir
		}
	}
	if i := slices.IndexFunc(dirs, r.hasData); i >= 0 {
		r.fail("%s has the data of a broker with a separate ZooKeeper; remove KRaft's variables and set KAFKA_ZOOKEEPER_CONNECT", dirs[i])
	}
	return dirs[0]
}

// useControllerListener makes KRaft's listener the control plane listener, on loopback. A KRaft
// controller does not connect to its broker, so the advertised listeners may work only from outside
// the container.
func (r *reader) useControllerListener(set map[string]string) {
	const namesKey, protocolsKey = "controller.listener.names", "listener.security.protocol.map"
	names := config.SplitList(strings.ToUpper(set[namesKey]))
	isController := func(listener string) bool {
		name, _, _ := strings.Cut(listener, ":")
		return slices.Contains(names, strings.ToUpper(strings.TrimSpace(name)))
	}
	listeners := config.SplitList(set["listeners"])
	i := slices.IndexFunc(listeners, isController)
	if i < 0 {
		r.fail("%s names none of the listeners", r.origin(namesKey))
		return
	}
	name, address, _ := strings.Cut(listeners[i], ":")
	port := address[strings.LastIndex(address, ":")+1:]
	setDefault(set, protocolsKey, *config.LookupBroker(protocolsKey).Default+","+name+":PLAINTEXT")
	for _, entry := range config.SplitList(set[protocolsKey]) {
		if _, protocol, _ := strings.Cut(entry, ":"); isController(entry) && !strings.EqualFold(strings.TrimSpace(protocol), "PLAINTEXT") {
			r.fail("%s has %.100s, but the embedded ZooKeeper that replaces KRaft accepts every client on 127.0.0.1; "+
				"use PLAINTEXT for that listener", r.origin(protocolsKey), entry)
		}
	}
	for _, key := range []string{"listeners", "advertised.listeners"} {
		if set[key] != "" {
			others := slices.DeleteFunc(config.SplitList(set[key]), isController)
			set[key] = strings.Join(append(others, name+"://127.0.0.1:"+port), ",")
		}
	}
	set["control.plane.listener.name"] = name
}
