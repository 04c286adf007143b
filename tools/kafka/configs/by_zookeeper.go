package configs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// byZooKeeper implements --zookeeper: for configs that brokers need at startup, and for brokers
// that lack the API.
type byZooKeeper struct {
	cmd   cli.Command
	zk    *zkstate.Client
	admin *admin.Admin
}

func openConfigsByZooKeeper(cmd cli.Command, servers, tlsFile string) (configsService, error) {
	zk, err := connect.ZooKeeper(servers, tlsFile, "")
	if err != nil {
		return nil, err
	}
	adm, err := connect.NewAdmin(zk, nil, io.Discard)
	if err != nil {
		zk.Close()
		return nil, err
	}
	return &byZooKeeper{cmd, zk, adm}, nil
}

func (s *byZooKeeper) finish(err error) error {
	s.zk.Close()
	return err
}

// zkEntity is an entity with its znode name and its display name.
type zkEntity struct {
	kind  zkstate.EntityType
	name  string
	shown string
}

// zkPart is one part of an entity: all of a type when it has no name.
type zkPart struct {
	kind zkstate.EntityType
	name *string // sanitised
}

var zkTypes = map[string]zkstate.EntityType{topicsType: zkstate.TopicEntity, clientsType: zkstate.ClientEntity,
	usersType: zkstate.UserEntity, brokersType: zkstate.BrokerEntity, ipsType: zkstate.IPEntity}

// shown returns the part's display name.
func (p zkPart) shown() string {
	kind := map[zkstate.EntityType]string{zkstate.UserEntity: "user-principal", zkstate.ClientEntity: "client-id", zkstate.TopicEntity: "topic"}[p.kind]
	if kind == "" {
		kind = string(p.kind)
	}
	if *p.name == zkstate.DefaultEntity {
		return "default " + kind
	}
	name := *p.name
	if p.kind == zkstate.UserEntity || p.kind == zkstate.ClientEntity {
		if plain, err := zkstate.DesanitizeName(name); err == nil {
			name = plain
		}
	}
	return fmt.Sprintf("%s '%s'", kind, name)
}

// zkParts returns the parts of the requested entity, always with the user before the client.
func zkParts(a configsArgs) []zkPart {
	var parts []zkPart
	for i, t := range a.types {
		p := zkPart{kind: zkTypes[t]}
		if i < len(a.names) {
			name := a.names[i]
			switch {
			case name == "":
				name = zkstate.DefaultEntity
			case t == usersType || t == clientsType:
				name = zkstate.SanitizeName(name)
			}
			p.name = &name
		}
		parts = append(parts, p)
	}
	if len(parts) == 2 && parts[0].kind == zkstate.ClientEntity {
		slices.Reverse(parts)
		if parts[0].name == nil { // one name belongs to the first part whatever it is
			parts[0].name, parts[1].name = parts[1].name, nil
		}
	}
	return parts
}

func entityOf(parts []zkPart) zkEntity {
	if len(parts) == 1 {
		return zkEntity{parts[0].kind, *parts[0].name, parts[0].shown()}
	}
	return zkEntity{zkstate.UserEntity, zkstate.UserClientEntity(*parts[0].name, *parts[1].name), parts[0].shown() + ", " + parts[1].shown()}
}

// entities lists the entities that match the parts.
func (s *byZooKeeper) entities(parts []zkPart) ([]zkEntity, error) {
	roots := []string{}
	if parts[0].name != nil {
		roots = append(roots, *parts[0].name)
	} else {
		var err error
		if roots, err = s.children(zkstate.EntityTypePath(parts[0].kind)); err != nil {
			return nil, err
		}
	}
	var list []zkEntity
	if len(parts) == 1 {
		for _, root := range roots {
			list = append(list, entityOf([]zkPart{{parts[0].kind, &root}}))
		}
		return list, nil
	}
	clients, err := s.clientsOf(roots, parts[1].name)
	if err != nil {
		return nil, err
	}
	for i, user := range roots {
		for _, client := range clients[i] {
			list = append(list, entityOf([]zkPart{{zkstate.UserEntity, &user}, {zkstate.ClientEntity, &client}}))
		}
	}
	return list, nil
}

// clientsOf returns for each user the named client, or else all of the user's clients.
func (s *byZooKeeper) clientsOf(users []string, named *string) ([][]string, error) {
	if named != nil {
		return slices.Repeat([][]string{{*named}}, len(users)), nil
	}
	ops := make([]zkstate.Op, len(users))
	for i, user := range users {
		ops[i] = zkstate.Children(zkstate.EntityPath(zkstate.UserEntity, user) + "/" + string(zkstate.ClientEntity))
	}
	results, err := s.zk.Do(context.Background(), ops)
	if err != nil {
		return nil, err
	}
	clients := make([][]string, len(users))
	for i, r := range results {
		if clients[i], err = sortedChildren(r, r.Err); err != nil {
			return nil, err
		}
	}
	return clients, nil
}

func (s *byZooKeeper) children(path string) ([]string, error) {
	return sortedChildren(s.zk.One(context.Background(), zkstate.Children(path)))
}

func sortedChildren(r zkstate.Result, err error) ([]string, error) {
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil
	}
	sort.Strings(r.Children)
	return r.Children, err
}

func (e zkEntity) get() zkstate.Op { return zkstate.Get(zkstate.EntityPath(e.kind, e.name)) }

// configEntries returns the configs of an entity's znode, in the znode's order.
func configEntries(r zkstate.Result, err error) ([]configEntry, error) {
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	values, err := zkstate.DecodeEntityConfig(r.Data)
	if err != nil {
		return nil, err
	}
	var list []configEntry
	for _, key := range zkstate.KeyOrder(r.Data) {
		list = append(list, configEntry{key, values[key]})
	}
	return list, nil
}

func (s *byZooKeeper) describe(a configsArgs) error {
	parts := zkParts(a)
	if cli.Compat39() && a.types[0] == brokersType {
		if err := s.requireStopped(entityName(parts), "--bootstrap-server option must be specified to describe brokers"); err != nil {
			return err
		}
	}
	list, err := s.entities(parts)
	if err != nil {
		return err
	}
	ops := make([]zkstate.Op, len(list))
	for i, e := range list {
		ops[i] = e.get()
	}
	results, err := s.zk.Do(context.Background(), ops)
	if err != nil {
		return err
	}
	buffered, flush := s.cmd.Buffered()
	defer flush()
	allUsers := parts[0].kind == zkstate.UserEntity && parts[0].name == nil && len(parts) == 1
	for i, e := range list {
		entries, err := configEntries(results[i], results[i].Err)
		if err != nil {
			return err
		}
		if allUsers && len(entries) == 0 {
			continue // only the directory of its clients
		}
		texts := make([]string, len(entries))
		for i, entry := range entries {
			texts[i] = entry.key + "=" + entry.value
		}
		fmt.Fprintf(buffered.Stdout, "Configs for %s are %s\n", e.shown, strings.Join(texts, ","))
	}
	return nil
}

func entityName(parts []zkPart) string {
	if parts[0].name == nil {
		return ""
	}
	return *parts[0].name
}

// requireStopped fails if an affected broker is running.
func (s *byZooKeeper) requireStopped(name, message string) error {
	running, err := s.children(zkstate.BrokerIDsPath)
	if err != nil {
		return err
	}
	const info = "Broker configuration operations using ZooKeeper are only supported if the affected broker(s) are not running."
	if name != zkstate.DefaultEntity && name != "" {
		if slices.Contains(running, name) {
			return &cli.ArgumentError{Reason: fmt.Sprintf("requirement failed: %s - broker %s is running. %s", message, name, info)}
		}
		return nil
	}
	if len(running) > 0 {
		return &cli.ArgumentError{Reason: fmt.Sprintf("requirement failed: %s - %d brokers are running. %s", message, len(running), info)}
	}
	return nil
}

// throttleRates are the configs that may be changed here while brokers run.
var throttleRates = []string{cluster.LeaderThrottleRate, cluster.FollowerThrottleRate, cluster.LogDirThrottleRate}

func (s *byZooKeeper) alter(a configsArgs) error {
	e := entityOf(zkParts(a))
	if err := s.mayAlter(a, e); err != nil {
		return err
	}
	existing, err := configEntries(s.zk.One(context.Background(), e.get()))
	if err != nil {
		return err
	}
	has := func(key string) bool { return slices.Contains(keysOf(existing), key) }
	if err := checkConfigsExist(a.remove, has); err != nil {
		return err
	}
	switch e.kind {
	case zkstate.TopicEntity:
		err = alterResource(s.admin, admin.Resource{Type: admin.ResourceTopic, Name: e.name}, a)
	case zkstate.BrokerEntity:
		err = s.alterBroker(e.name, a)
	default:
		err = s.alterClient(e, a, existing)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.cmd.Stdout, "Completed updating config for entity: %s.\n", e.shown)
	return nil
}

// mayAlter refuses changes that only brokers can validate, or that 3.9 allows only through brokers.
func (s *byZooKeeper) mayAlter(a configsArgs, e zkEntity) error {
	changed := append(keysOf(a.add), a.remove...)
	if cli.Compat39() {
		message := fmt.Sprintf("--bootstrap-server option must be specified to update %s configs: {add: {%s}, delete: List(%s)}",
			e.kind, strings.Join(keysOf(a.add), ", "), strings.Join(a.remove, ", "))
		if e.kind == zkstate.UserEntity && slices.ContainsFunc(changed, func(key string) bool { return !isScram(key) }) {
			return &cli.ArgumentError{Reason: "requirement failed: " + message +
				". User configuration updates using ZooKeeper are only supported for SCRAM credential updates."}
		}
		if e.kind == zkstate.BrokerEntity {
			return s.requireStopped(e.name, message)
		}
		return nil
	}
	if e.kind != zkstate.BrokerEntity {
		return nil
	}
	others := slices.DeleteFunc(keysOf(a.add), func(key string) bool { return slices.Contains(throttleRates, key) })
	if len(others) == 0 {
		return nil
	}
	running, err := s.children(zkstate.BrokerIDsPath)
	if err != nil {
		return err
	}
	const info = "Broker configuration updates using ZooKeeper are supported for bootstrapping " +
		"before brokers are started to enable encrypted password configs to be stored in ZooKeeper."
	message := fmt.Sprintf("requirement failed: --bootstrap-server option must be specified to update broker configs Set(%s).", strings.Join(others, ", "))
	switch {
	case e.name == zkstate.DefaultEntity && len(running) > 0:
		return &cli.ArgumentError{Reason: fmt.Sprintf("%s for default cluster if any broker is running. %s", message, info)}
	case slices.Contains(running, e.name):
		return &cli.ArgumentError{Reason: fmt.Sprintf("%s when broker %s is running. %s", message, e.name, info)}
	}
	return nil
}

// alterBroker changes the configs that a broker reads at startup. Passwords are encrypted by the
// password.encoder.* configs, which are not stored.
func (s *byZooKeeper) alterBroker(name string, a configsArgs) error {
	if name == zkstate.DefaultEntity {
		name = ""
	}
	encoding := map[string]string{}
	a.add = slices.DeleteFunc(slices.Clone(a.add), func(add configEntry) bool {
		isEncoding := strings.HasPrefix(add.key, "password.encoder.")
		if isEncoding {
			encoding[add.key] = add.value
		}
		return isEncoding
	})
	how, err := config.New(encoding)
	if err != nil {
		return &cli.ArgumentError{Reason: err.Error()}
	}
	passwords := how.PasswordEncoder("password.encoder.secret")
	if secrets := slices.DeleteFunc(keysOf(a.add), func(key string) bool { return !admin.IsPassword(key) }); len(secrets) > 0 && passwords == nil {
		return &cli.ArgumentError{Reason: fmt.Sprintf("requirement failed: password.encoder.secret must be "+
			"specified to update Set(%s). Other password encoder configs like cipher algorithm and iterations"+
			" may also be specified to override the default encoding parameters. "+
			"Password encoder configs will not be persisted in ZooKeeper.", strings.Join(secrets, ", "))}
	}
	adm, err := connect.NewAdmin(s.zk, passwords, io.Discard)
	if err != nil {
		return err
	}
	return alterResource(adm, admin.Resource{Type: admin.ResourceBroker, Name: name}, a)
}

func alterResource(adm *admin.Admin, r admin.Resource, a configsArgs) error {
	var ops []admin.ConfigOp
	for _, add := range a.add {
		ops = append(ops, admin.ConfigOp{Name: add.key, Op: admin.OpSet, Value: &add.value})
	}
	for _, key := range a.remove {
		ops = append(ops, admin.ConfigOp{Name: key, Op: admin.OpDelete})
	}
	return adm.IncrementalAlterConfigs(context.Background(), []admin.IncrementalSpec{{Resource: r, Ops: ops}}, false)[0].Err
}

// alterClient changes the znode of a client, user or IP, which holds quotas as written, and
// credentials.
func (s *byZooKeeper) alterClient(e zkEntity, a configsArgs, existing []configEntry) error {
	values, order := zkstate.EntityConfig{}, keysOf(existing)
	for _, old := range existing {
		values[old.key] = old.value
	}
	for _, add := range a.add {
		value, err := clientConfigValue(e.kind, add)
		if err != nil {
			return err
		}
		values[add.key], order = value, append(order, add.key)
	}
	for _, key := range a.remove {
		delete(values, key)
	}
	return s.zk.SetEntityConfig(context.Background(), e.kind, e.name, values, order...)
}

// clientConfigValue returns a quota or credential as it is stored in the znode.
func clientConfigValue(kind zkstate.EntityType, s configEntry) (string, error) {
	known, number, bits := clientQuotaKeys, "LONG", 64
	if kind == zkstate.IPEntity {
		known, number, bits = []string{"connection_creation_rate"}, "INT", 32
	}
	switch {
	case kind == zkstate.UserEntity && isScram(s.key):
		iterations, password, err := scramSecret(s.key, s.value)
		if err != nil {
			return "", err
		}
		salt := admin.NewSalt()
		salted, err := admin.SaltPassword(scramMechanism(s.key), password, salt, iterations)
		if err != nil {
			return "", err
		}
		return admin.NewScramCredential(scramMechanism(s.key), salt, salted, iterations).String(), nil
	case !slices.Contains(known, s.key):
		return "", &cli.ArgumentError{Reason: fmt.Sprintf("requirement failed: Unknown Dynamic Configuration: HashSet(%s).", s.key)}
	case s.key == "request_percentage" || s.key == "controller_mutation_rate":
		n, err := config.ParseDouble(s.value)
		return s.value, badQuota(s, "DOUBLE", n < 0, err)
	}
	n, err := strconv.ParseInt(s.value, 10, bits)
	return s.value, badQuota(s, number, n < 0, err)
}

func badQuota(s configEntry, kind string, negative bool, err error) error {
	switch {
	case err != nil:
		return &cli.ArgumentError{Reason: fmt.Sprintf("Invalid value %s for configuration %s: Not a number of type %s", s.value, s.key, kind)}
	case negative:
		return &cli.ArgumentError{Reason: fmt.Sprintf("Invalid value %s for configuration %s: Value must be at least 0", s.value, s.key)}
	}
	return nil
}
