package configs

import (
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/zkstate/admin"
)

var configsOptions = []options.Option{
	{Name: "add-config", Arity: options.One, Value: "String", Doc: "Configs to add: k1=v1,k2=[v1,v2,v2],k3=v3, " +
		"with brackets around values that contain commas. For topics: " + cli.TopicKeyList() +
		". For users and clients: " + strings.Join(clientQuotaKeys, ", ") +
		"; for users also SCRAM-SHA-256 and SCRAM-SHA-512, as [iterations=4096,password=...]. For ips: " +
		"connection_creation_rate. For groups: " + groupKeyList() + "."},
	{Name: "add-config-file", Arity: options.One, Value: "String", Doc: "Properties file with configs to add."},
	{Name: "all", Doc: "With --describe: all configs of a topic or broker, not only its overrides."},
	{Name: "alter", Doc: "Alter the entity's configs."},
	{Name: "bootstrap-controller", Arity: options.One, Value: "String: controller to connect to", Doc: "KRaft mode only."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to", Doc: "Brokers to connect to, as host:port, separated by commas."},
	{Name: "broker", Arity: options.One, Value: "String", Doc: "The id of a broker."},
	{Name: "broker-defaults", Doc: "The default config for all brokers."},
	{Name: "broker-logger", Arity: options.One, Value: "String", Doc: "The id of a broker, for its log levels."},
	{Name: "client", Arity: options.One, Value: "String", Doc: "A client id."},
	{Name: "client-defaults", Doc: "The default config for all clients."},
	{Name: "command-config", Arity: options.One, Value: "String: command config property file",
		Doc: "Properties file with client configs. Only with --bootstrap-server."},
	{Name: "delete-config", Arity: options.Many, Value: "String", Doc: "Configs to delete: k1,k2."},
	{Name: "describe", Doc: "Describe the entity's configs."},
	{Name: "entity-default", Doc: "Instead of --entity-name: the default entity of the type (clients, users, brokers, ips)."},
	{Name: "entity-name", Arity: options.Many, Value: "String", Doc: "The name of the entity: a topic, client id, user, broker id, IP address or group id."},
	{Name: "entity-type", Arity: options.Many, Value: "String",
		Doc: "topics, clients, users, brokers, broker-loggers, ips or groups; users together with clients are the clients of a user."},
	{Name: "force", Doc: "Do not ask for confirmation."},
	{Name: "group", Arity: options.One, Value: "String", Doc: "The id of a share group, or of a group of the consumer protocol."},
	{Name: "help", Doc: "Print this text."},
	{Name: "ip", Arity: options.One, Value: "String", Doc: "An IP address."},
	{Name: "ip-defaults", Doc: "The default config for all IPs."},
	{Name: "topic", Arity: options.One, Value: "String", Doc: "The name of a topic."},
	{Name: "user", Arity: options.One, Value: "String", Doc: "The principal name of a user."},
	{Name: "user-defaults", Doc: "The default config for all users."},
	{Name: "version", Doc: "Print the version."},
	{Name: "zk-tls-config-file", Arity: options.One, Value: "String: ZooKeeper TLS configuration", Doc: "Properties file with TLS configs for ZooKeeper."},
	{Name: "zookeeper", Arity: options.One, Value: "String: urls", Doc: "Deprecated: work on ZooKeeper directly, as host:port[,host:port...][/chroot]."},
}

// The types of entities, as the command line names them.
const (
	topicsType  = "topics"
	clientsType = "clients"
	usersType   = "users"
	brokersType = "brokers"
	loggersType = "broker-loggers"
	ipsType     = "ips"
	groupsType  = "groups"
)

var (
	scramMechanismNames = []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}
	clientQuotaKeys     = []string{"consumer_byte_rate", "controller_mutation_rate", "producer_byte_rate", "request_percentage"}
)

// configsArgs holds the parsed arguments of kafka-configs. Names pair with types by position. A
// type without a name means all its entities, and an empty name means the default.
type configsArgs struct {
	alter, all bool
	types      []string
	names      []string
	add        []configEntry // no key twice
	remove     []string
}

type configEntry struct{ key, value string }

// configsService reads and changes configs, through brokers or directly in ZooKeeper.
type configsService interface {
	describe(a configsArgs) error
	alter(a configsArgs) error
	// finish closes the connection, and returns the error of the command with its cause.
	finish(err error) error
}

// Run is kafka-configs.
func Run(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.ConfigCommand",
		Intro:   "This tool helps to manipulate and describe entity config for a topic, client, user, broker or ip",
		Options: configsOptions, OnParseError: cli.OnlyReason, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if set.Has("alter") == set.Has("describe") {
		return cmd.Usage("Command must include exactly one action: --describe, --alter")
	}
	for _, option := range []string{"add-config", "delete-config"} {
		if set.Has("describe") && set.Has(option) {
			return cmd.Usage(cli.ConflictingOptions("describe", option))
		}
	}
	err := configs(cmd, set)
	if err == nil {
		return 0
	}
	var bad *cli.ArgumentError
	var refused *admin.Error
	if errors.As(err, &bad) || errors.As(err, &refused) {
		fmt.Fprintln(stderr, err)
	} else {
		fmt.Fprintf(stderr, "Error while executing config command with args '%s'\n%s", withoutSecrets(args), cli.StackTrace(err))
	}
	return 1
}

func configs(cmd cli.Command, set *options.Set) (err error) {
	a, err := readConfigsArgs(set)
	if err != nil {
		return err
	}
	if set.Has("zookeeper") {
		fmt.Fprintln(cmd.Stdout, "Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.")
		fmt.Fprintln(cmd.Stdout, "Use --bootstrap-server instead to specify a broker to connect to.")
	}
	if a.alter {
		if a.add, a.remove, err = readChanges(set); err != nil {
			return err
		}
		for _, s := range a.add {
			if s.key == "message.format.version" {
				fmt.Fprintf(cmd.Stdout,
					"WARNING: The configuration message.format.version=%s is specified. This configuration will be ignored "+
						"if the version is newer than the inter.broker.protocol.version specified in the broker.\n", s.value)
			}
		}
	}
	service, err := openConfigs(cmd, set)
	if err != nil {
		return err
	}
	defer func() { err = service.finish(err) }()
	if a.alter {
		return service.alter(a)
	}
	return service.describe(a)
}

func openConfigs(cmd cli.Command, set *options.Set) (configsService, error) {
	if set.Has("zookeeper") {
		servers, err := set.Value("zookeeper")
		if err != nil {
			return nil, err
		}
		tlsFile, err := set.Value("zk-tls-config-file")
		if err != nil {
			return nil, err
		}
		return openConfigsByZooKeeper(cmd, servers, tlsFile)
	}
	client, err := connect.Admin{Stderr: cmd.Stderr}.Connect(connect.AdminClient, set)
	if err != nil {
		return nil, err
	}
	return &byBroker{cmd, client}, nil
}

// entityFlags are the shorthands for an entity type with a name, and entityDefaultFlags those for
// its default, in the order in which they are read.
var (
	entityFlags = [][2]string{{"topic", topicsType}, {"client", clientsType}, {"user", usersType},
		{"broker", brokersType}, {"broker-logger", loggersType}, {"ip", ipsType}, {"group", groupsType}}
	entityDefaultFlags = [][2]string{{"client-defaults", clientsType}, {"user-defaults", usersType}, {"broker-defaults", brokersType}, {"ip-defaults", ipsType}}
)

// readEntities collects types and names from the two ways in which they are given.
func readEntities(set *options.Set) (types, names []string, short bool, err error) {
	types = slices.Clone(set.Values("entity-type"))
	next := 0
	for _, option := range set.Order() {
		switch option {
		case "entity-name":
			names = append(names, set.Values("entity-name")[next])
			next++
		case "entity-default":
			names = append(names, "")
		}
	}
	for _, flag := range entityFlags {
		if set.Has(flag[0]) {
			value, err := set.Value(flag[0])
			if err != nil {
				return nil, nil, false, err
			}
			types, names, short = append(types, flag[1]), append(names, value), true
		}
	}
	for _, flag := range entityDefaultFlags {
		if set.Has(flag[0]) {
			types, names, short = append(types, flag[1]), append(names, ""), true
		}
	}
	return types, names, short, nil
}

func readConfigsArgs(set *options.Set) (configsArgs, error) {
	types, names, short, err := readEntities(set)
	a := configsArgs{alter: set.Has("alter"), all: set.Has("all"), types: types, names: names}
	if err != nil {
		return a, err
	}
	if reason := checkEntityTypes(set, types); reason != "" {
		return a, &cli.ArgumentError{Reason: reason}
	}
	if short && (set.Has("entity-name") || set.Has("entity-type") || set.Has("entity-default")) {
		return a, &cli.ArgumentError{Reason: "--entity-{type,name,default} should not be used in conjunction with specific entity flags"}
	}
	if set.Has("bootstrap-server") == set.Has("zookeeper") {
		if set.Has("zookeeper") {
			return a, &cli.ArgumentError{Reason: "Only one of --bootstrap-server or --zookeeper must be specified"}
		}
		return a, &cli.ArgumentError{Reason: "One of the required --bootstrap-server or --zookeeper arguments must be specified"}
	}
	if a.all && set.Has("zookeeper") {
		return a, &cli.ArgumentError{Reason: "--bootstrap-server must be specified for --all"}
	}
	if reason := checkEntityNames(a); reason != "" {
		return a, &cli.ArgumentError{Reason: reason}
	}
	if !a.alter {
		return a, nil
	}
	return a, checkAlter(set, a)
}

func checkEntityTypes(set *options.Set, types []string) string {
	var twice []string
	for i, t := range types {
		if slices.Contains(types[:i], t) {
			twice = append(twice, t)
		}
	}
	if twice != nil {
		return "Duplicate entity type(s) specified: " + strings.Join(twice, ",")
	}
	allowed, svc := []string{topicsType, clientsType, usersType, brokersType, ipsType}, "--zookeeper argument"
	if cli.Compat39() {
		allowed = []string{usersType, brokersType}
	}
	if set.Has("bootstrap-server") {
		allowed, svc = []string{topicsType, clientsType, usersType, brokersType, ipsType, loggersType}, "--bootstrap-server argument"
	}
	for _, t := range types {
		if slices.Contains(allowed, t) || t == groupsType && set.Has("bootstrap-server") {
			continue
		}
		if cli.Compat39() {
			return fmt.Sprintf("Invalid entity type %s, the entity type must be one of %s with a %s", t, strings.Join(allowed, ", "), svc)
		}
		return fmt.Sprintf("Invalid entity type %s, the entity type must be one of %s with the %s", t, strings.Join(allowed, ","), svc)
	}
	switch {
	case len(types) == 0:
		return "At least one entity type must be specified"
	case len(types) > 2, len(types) == 2 && !(slices.Contains(types, usersType) && slices.Contains(types, clientsType)):
		return "Only 'users' and 'clients' entity types may be specified together"
	}
	return ""
}

func checkEntityNames(a configsArgs) string {
	if len(a.names) > len(a.types) {
		return "More entity names specified than entity types"
	}
	for _, name := range a.names {
		if name == "" {
			continue
		}
		switch first := a.types[0]; first {
		case brokersType, loggersType:
			if _, err := strconv.ParseInt(name, 10, 32); err != nil {
				return fmt.Sprintf("The entity name for %s must be a valid integer broker id, but it is: %s", first, name)
			}
		case ipsType:
			if net.ParseIP(name) == nil {
				if _, err := net.LookupHost(name); err != nil {
					return fmt.Sprintf("The entity name for %s must be a valid IP or resolvable host, but it is: %s", first, name)
				}
			}
		}
	}
	if !a.alter && a.types[0] == loggersType && (len(a.names) == 0 || a.names[0] == "") {
		return "an entity name must be specified with --describe of broker-loggers"
	}
	return ""
}

func checkAlter(set *options.Set, a configsArgs) error {
	hasName := slices.ContainsFunc(a.names, func(n string) bool { return n != "" })
	if a.types[0] == topicsType || a.types[0] == loggersType || a.types[0] == groupsType {
		if !hasName {
			return &cli.ArgumentError{Reason: "an entity name must be specified with --alter of " + strings.Join(a.types, ",")}
		}
	} else if len(a.names) == 0 {
		return &cli.ArgumentError{Reason: "an entity-name or default entity must be specified with --alter of users, clients, brokers or ips"}
	}
	// Kafka's tool takes an empty name for the default, so an unset shell variable would change the
	// config of all entities.
	for _, option := range []string{"entity-name", "client", "user", "broker", "ip"} {
		if slices.Contains(set.Values(option), "") {
			return &cli.ArgumentError{Reason: "--" + option + " cannot be empty with --alter; the default entity is named by --entity-default"}
		}
	}
	if set.Has("add-config") && set.Has("add-config-file") {
		return &cli.ArgumentError{Reason: "Only one of --add-config or --add-config-file must be specified"}
	}
	if !set.Has("add-config") && !set.Has("add-config-file") && !set.Has("delete-config") {
		return &cli.ArgumentError{Reason: "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter"}
	}
	if len(a.names) != len(a.types) {
		if set.Has("zookeeper") {
			return &cli.ArgumentError{Reason: "--entity-name or --entity-default must be specified with each --entity-type for --alter"}
		}
		return &cli.ArgumentError{Reason: "An entity name must be specified for every entity type"}
	}
	return nil
}

// readChanges reads the configs to add and delete.
func readChanges(set *options.Set) (add []configEntry, remove []string, err error) {
	file, err := set.Value("add-config-file")
	if err != nil {
		return nil, nil, err
	}
	fromFile, err := connect.ReadProperties(file)
	if err != nil {
		return nil, nil, err
	}
	for key, value := range fromFile {
		add = append(add, configEntry{key, value})
	}
	sort.Slice(add, func(i, j int) bool { return add[i].key < add[j].key })
	if set.Has("add-config") {
		text, err := set.Value("add-config")
		if err != nil {
			return nil, nil, err
		}
		if add, err = parseConfigs(text); err != nil {
			return nil, nil, err
		}
	}
	for _, list := range set.Values("delete-config") {
		for key := range strings.SplitSeq(list, ",") {
			remove = append(remove, strings.TrimSpace(key))
		}
	}
	return add, remove, nil
}

// parseConfigs reads k1=v1,k2=[v1,v2]: commas and equal signs inside brackets belong to the value.
// Of a key that is given twice the last value counts.
func parseConfigs(text string) ([]configEntry, error) {
	var list []configEntry
	for _, part := range splitOutside(text, ',') {
		pair := splitOutside(part, '=')
		if len(pair) != 2 {
			return nil, &cli.ArgumentError{Reason: `requirement failed: Invalid entity config: all configs to be added must be in the format "key=val".`}
		}
		s := configEntry{strings.TrimSpace(pair[0]), strings.TrimSpace(strings.NewReplacer("[", "", "]", "").Replace(pair[1]))}
		if cli.Compat39() && strings.Trim(s.key, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "" {
			return nil, &cli.ArgumentError{Reason: "Invalid character found for config key: " + s.key}
		}
		list = slices.DeleteFunc(list, func(old configEntry) bool { return old.key == s.key })
		list = append(list, s)
	}
	return list, nil
}

// splitOutside splits at a separator after which no bracket closes before one opens.
func splitOutside(text string, separator byte) []string {
	var parts []string
	start := 0
	for i := range len(text) {
		if text[i] != separator {
			continue
		}
		closes, opens := strings.IndexByte(text[i+1:], ']'), strings.IndexByte(text[i+1:], '[')
		if closes < 0 || opens >= 0 && opens < closes {
			parts = append(parts, text[start:i])
			start = i + 1
		}
	}
	return append(parts, text[start:])
}

// checkConfigsExist returns the error for deleting configs that are not set, or nil.
func checkConfigsExist(remove []string, has func(key string) bool) error {
	missing := slices.DeleteFunc(slices.Clone(remove), has)
	if len(missing) == 0 {
		return nil
	}
	return &cli.ArgumentError{Reason: "Invalid config(s): " + strings.Join(missing, ",")}
}

// scramSecret reads [iterations=N,]password=TEXT.
func scramSecret(mechanism, text string) (iterations int, password string, err error) {
	iterations = defaultScramIterations
	rest, given := strings.CutPrefix(text, "iterations=")
	if given {
		number, after, ok := strings.Cut(rest, ",")
		n, err := strconv.ParseInt(number, 10, 32)
		iterations = int(n)
		if err != nil || !ok {
			return 0, "", &cli.ArgumentError{Reason: invalidCredential(mechanism)}
		}
		rest = after
		if iterations == -1 {
			iterations = defaultScramIterations
		}
	}
	password, ok := strings.CutPrefix(rest, "password=")
	if !ok {
		return 0, "", &cli.ArgumentError{Reason: invalidCredential(mechanism)}
	}
	if iterations < defaultScramIterations {
		return 0, "", &cli.ArgumentError{Reason: fmt.Sprintf("Iterations %d is less than the minimum %d required for %s",
			iterations, defaultScramIterations, mechanism)}
	}
	return iterations, password, nil
}

// defaultScramIterations is also the fewest that brokers accept.
const defaultScramIterations = 4096

// invalidCredential is Kafka's message, but without the text, which has a password.
func invalidCredential(mechanism string) string {
	return "Invalid credential property " + mechanism + "=[hidden]; expected " + mechanism + "=[iterations=N,password=PASSWORD], where iterations is optional"
}

var configName = regexp.MustCompile(`([\w.-]+)\s*=`)

// withoutSecrets joins the arguments for an error message. Each ends at its first secret, since the
// secret's own end is unknown in an argument that may be malformed.
func withoutSecrets(args []string) string {
	shown := slices.Clone(args)
	for i, arg := range args {
		for _, at := range configName.FindAllStringSubmatchIndex(arg, -1) {
			if config.IsSecret(arg[at[2]:at[3]], arg[at[1]:]) {
				shown[i] = arg[:at[1]] + "[hidden]"
				break
			}
		}
	}
	return strings.Join(shown, " ")
}
