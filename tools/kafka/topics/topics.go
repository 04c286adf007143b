package topics

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

var topicsOptions = []options.Option{
	{Name: "alter", Doc: "Add partitions to a topic; through ZooKeeper, also alter its configs."},
	{Name: "at-min-isr-partitions", Doc: "With --describe: only partitions whose ISR size equals min.insync.replicas. Not with --zookeeper."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to", Doc: "Brokers to connect to, as host:port, separated by commas."},
	{Name: "command-config", Arity: options.One, Value: "String: command config property file",
		Doc: "Properties file with client configs. Only with --bootstrap-server."},
	{Name: "config", Arity: options.Many, Value: "String: name=value",
		Doc: "A topic config override, with --create, or with --alter through ZooKeeper. Valid configs: " + cli.TopicKeyList() + "."},
	{Name: "create", Doc: "Create a topic."},
	{Name: "delete", Doc: "Delete a topic."},
	{Name: "delete-config", Arity: options.Many, Value: "String: name", Doc: "A topic config override to remove. Only with --zookeeper."},
	{Name: "describe", Doc: "Show topics and their partitions."},
	{Name: "disable-rack-aware", Doc: "Disable rack-aware replica assignment. Only with --zookeeper."},
	{Name: "exclude-internal", Doc: "Exclude internal topics from --list and --describe."},
	{Name: "force", Doc: "Do not ask for confirmation."},
	{Name: "help", Doc: "Print this text."},
	{Name: "if-exists", Doc: "With --alter, --delete and --describe: do nothing when the topic does not exist."},
	{Name: "if-not-exists", Doc: "With --create: do nothing when the topic exists."},
	{Name: "list", Doc: "List topics."},
	{Name: "partition-size-limit-per-response", Arity: options.One, Value: "Integer: maximum number of partitions in one response.",
		Doc: "Has no effect; topics are described in one request."},
	{Name: "partitions", Arity: options.One, Value: "Integer: # of partitions",
		Doc: "Number of partitions. Adding partitions changes the partition of keyed records."},
	{Name: "replica-assignment", Arity: options.One, Value: "String: broker_id_for_part1_replica1 : " +
		"broker_id_for_part1_replica2 , broker_id_for_part2_replica1 : ...", Doc: "A manual assignment of replicas to brokers."},
	{Name: "replication-factor", Arity: options.One, Value: "Integer: replication factor", Doc: "Replication factor of each partition."},
	{Name: "topic", Arity: options.One, Value: "String: topic", Doc: "The topic; a regular expression except with --create."},
	{Name: "topic-id", Arity: options.One, Value: "String: topic-id", Doc: "With --describe: the topic's id instead of its name."},
	{Name: "topics-with-overrides", Doc: "With --describe: only topics with config overrides."},
	{Name: "unavailable-partitions", Doc: "With --describe: only partitions without an available leader."},
	{Name: "under-min-isr-partitions", Doc: "With --describe: only partitions whose ISR is smaller than min.insync.replicas. Not with --zookeeper."},
	{Name: "under-replicated-partitions", Doc: "With --describe: only under-replicated partitions."},
	{Name: "version", Doc: "Print the version."},
	{Name: "zookeeper", Arity: options.One, Value: "String: hosts", Doc: "Deprecated: work on ZooKeeper directly, as host:port[,host:port...][/chroot]."},
}

// topicArgs holds the validated arguments of kafka-topics.
type topicArgs struct {
	topic, topicID        string
	named                 bool  // --topic was given: an empty one, as of a shell variable that is not set, matches nothing
	partitions            int32 // -1: not given
	replicationFactor     int16 // -1: not given
	assignment            [][]int32
	configs               []string
	deleteConfigs         []string
	ifExists, ifNotExists bool
	excludeInternal       bool
	disableRackAware      bool
	overridesOnly         bool
	filter                string // which partitions --describe shows: one of the -partitions options, or ""
}

// topicDescription is a topic as --describe shows it.
type topicDescription struct {
	cluster.Topic
	configs  []cluster.Setting // to print: brokers also report values from their own config
	deleting bool
}

// topicService reads and changes topics, through brokers or directly in ZooKeeper.
type topicService interface {
	create(a topicArgs) error
	alter(a topicArgs, names []string) error
	delete(names []string) error
	list() (names []string, deleting map[string]bool, err error)
	describe(names []string, a topicArgs) ([]topicDescription, error)
	// finish closes the connection, and returns the error of the command with its cause.
	finish(err error) error
}

// Run is kafka-topics.
func Run(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.TopicCommand$", Intro: "This tool helps to create, delete, describe, or change a topic.",
		Options: topicsOptions, OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr}
	if cli.Compat39() {
		cmd.Class = "org.apache.kafka.tools.TopicCommand"
	}
	if len(args) == 0 {
		return cmd.Usage("Create, delete, describe, or change a topic.")
	}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if reason := checkTopicsArgs(set); reason != "" {
		return cmd.Usage(reason)
	}
	if cli.Compat39() && !set.Has("zookeeper") && !set.Has("bootstrap-server") {
		return cmd.Uncaught(&cli.ArgumentError{Reason: "--bootstrap-server must be specified"})
	}
	if set.Has("zookeeper") == set.Has("bootstrap-server") {
		fmt.Fprintln(stderr, `Exception in thread "main" java.lang.IllegalArgumentException: Only one of --bootstrap-server or --zookeeper must be specified`)
		return 1
	}
	if err := topics(cmd, set); err != nil {
		fmt.Fprintf(stdout, "Error while executing topic command : %s\n", err)
		cmd.LogError(err)
		return 1
	}
	return 0
}

// checkTopicsArgs returns why the options are invalid together, or "".
func checkTopicsArgs(set *options.Set) string {
	actions := 0
	for _, action := range []string{"list", "describe", "create", "alter", "delete"} {
		if set.Has(action) {
			actions++
		}
	}
	if actions != 1 {
		return "Command must include exactly one action: --list, --describe, --create, --alter or --delete"
	}
	for _, action := range []string{"create", "alter", "delete"} {
		if set.Has(action) && !set.Has("topic") {
			return cli.MissingOption("topic")
		}
	}
	if set.Has("create") && set.Has("zookeeper") && !set.Has("replica-assignment") {
		for _, needed := range []string{"partitions", "replication-factor"} {
			if !set.Has(needed) {
				return cli.MissingOption(needed)
			}
		}
	}
	if set.Has("alter") && set.Has("bootstrap-server") {
		if set.Has("config") || set.Has("delete-config") {
			both := "[bootstrap-server],[config]"
			if cli.Compat39() {
				both = "[[bootstrap-server], [config]]"
			}
			return fmt.Sprintf("Option combination \"%s\" can't be used with option \"[alter]\" (the "+
				"kafka-configs CLI supports altering topic configs with a --bootstrap-server option)", both)
		}
		if !set.Has("partitions") {
			return cli.MissingOption("partitions")
		}
	}
	for _, rule := range []struct {
		option  string
		allowed []string
	}{
		{"config", []string{"create", "alter"}}, {"delete-config", []string{"alter"}},
		{"partitions", []string{"create", "alter"}}, {"replication-factor", []string{"create"}},
		{"replica-assignment", []string{"create", "alter"}}, {"under-replicated-partitions", []string{"describe"}},
		{"under-min-isr-partitions", []string{"describe"}},
		{"at-min-isr-partitions", []string{"describe"}}, {"unavailable-partitions", []string{"describe"}}, {"topics-with-overrides", []string{"describe"}},
		{"if-exists", []string{"alter", "delete", "describe"}}, {"if-not-exists", []string{"create"}}, {"exclude-internal", []string{"list", "describe"}},
	} {
		for _, action := range []string{"list", "describe", "create", "alter", "delete"} {
			if set.Has(rule.option) && set.Has(action) && !slices.Contains(rule.allowed, action) {
				return cli.ConflictingOptions(rule.option, action)
			}
		}
	}
	for _, pair := range [][2]string{
		{"replica-assignment", "partitions"}, {"replica-assignment", "replication-factor"},
		{"command-config", "zookeeper"}, {"under-min-isr-partitions", "zookeeper"},
		{"at-min-isr-partitions", "zookeeper"}, {"delete-config", "bootstrap-server"}, {"disable-rack-aware", "bootstrap-server"},
	} {
		if set.Has(pair[0]) && set.Has(pair[1]) && !(pair[0] == "replica-assignment" && set.Has("alter")) {
			return cli.ConflictingOptions(pair[0], pair[1])
		}
	}
	return cli.AtMostOne(set, []string{"under-replicated-partitions", "under-min-isr-partitions",
		"at-min-isr-partitions", "unavailable-partitions", "topics-with-overrides"})
}

func readTopicsArgs(set *options.Set) (topicArgs, error) {
	a := topicArgs{named: set.Has("topic"), configs: set.Values("config"), deleteConfigs: set.Values("delete-config"),
		ifExists: set.Has("if-exists"), ifNotExists: set.Has("if-not-exists"),
		excludeInternal: set.Has("exclude-internal"), disableRackAware: set.Has("disable-rack-aware"), overridesOnly: set.Has("topics-with-overrides")}
	for _, filter := range []string{"under-replicated-partitions", "under-min-isr-partitions", "at-min-isr-partitions", "unavailable-partitions"} {
		if set.Has(filter) {
			a.filter = filter
		}
	}
	var err error
	if a.topic, err = set.Value("topic"); err != nil {
		return a, err
	}
	if a.topicID, err = set.Value("topic-id"); err != nil {
		return a, err
	}
	n, err := cli.Int32(set, "partitions", -1)
	if err != nil {
		return a, err
	}
	a.partitions = n
	if set.Has("partitions") && n < 1 && (set.Has("create") || set.Has("alter")) {
		if cli.Compat39() {
			return a, &cli.ArgumentError{Reason: "The partitions must be greater than 0"}
		}
		if set.Has("bootstrap-server") {
			return a, &cli.ArgumentError{Reason: "The partitions must be greater than 0"}
		}
	}
	if n, err = cli.Int32(set, "replication-factor", -1); err != nil {
		return a, err
	}
	a.replicationFactor = int16(n)
	if set.Has("replication-factor") && (n < 1 && set.Has("bootstrap-server") || n != int32(a.replicationFactor)) {
		return a, &cli.ArgumentError{Reason: fmt.Sprintf("The replication factor must be between 1 and %d inclusive", 1<<15-1)}
	}
	text, err := set.Value("replica-assignment")
	if err != nil {
		return a, err
	}
	if set.Has("replica-assignment") {
		if a.assignment, err = parseAssignment(text); err != nil {
			return a, err
		}
	}
	return a, nil
}

// parseAssignment reads 1:2,2:3: the replicas of each partition, separated by colons.
func parseAssignment(text string) ([][]int32, error) {
	var assignment [][]int32
	for i, part := range strings.Split(text, ",") {
		var replicas []int32
		for id := range strings.SplitSeq(part, ":") {
			n, err := strconv.ParseInt(strings.TrimSpace(id), 10, 32)
			if err != nil {
				return nil, &cli.ArgumentError{Reason: fmt.Sprintf("For input string: %q", id)}
			}
			if slices.Contains(replicas, int32(n)) {
				return nil, &cli.ArgumentError{Reason: fmt.Sprintf("Partition replica lists may not contain duplicate entries: %d", n)}
			}
			replicas = append(replicas, int32(n))
		}
		if i > 0 && len(replicas) != len(assignment[0]) {
			return nil, &cli.ArgumentError{Reason: fmt.Sprintf("Partition %d has different replication factor: [%s]", i, phrase.Join(replicas, ","))}
		}
		assignment = append(assignment, replicas)
	}
	return assignment, nil
}

func topics(cmd cli.Command, set *options.Set) (err error) {
	a, err := readTopicsArgs(set)
	if err != nil {
		return err
	}
	service, err := openTopicService(cmd, set)
	if err != nil {
		return err
	}
	defer func() { err = service.finish(err) }()

	switch {
	case set.Has("create"):
		return createTopic(cmd, service, a)
	case set.Has("list"):
		return listTopics(cmd, service, a)
	}
	if a.topicID != "" {
		return describeTopics(cmd, service, a, nil)
	}
	names, err := matching(cmd, service, a)
	if err != nil {
		return err
	}
	switch {
	case set.Has("alter"):
		if len(names) == 0 {
			return nil
		}
		return service.alter(a, names)
	case set.Has("delete"):
		if len(names) == 0 {
			return nil
		}
		return service.delete(names)
	default:
		return describeTopics(cmd, service, a, names)
	}
}

func openTopicService(cmd cli.Command, set *options.Set) (topicService, error) {
	if set.Has("zookeeper") {
		servers, err := set.Value("zookeeper")
		if err != nil {
			return nil, err
		}
		return openTopicsByZooKeeper(cmd, servers)
	}
	client, err := connect.Admin{Stderr: cmd.Stderr}.Connect(connect.AdminClient, set)
	if err != nil {
		return nil, err
	}
	return &byBroker{client, cluster.New(client), cmd.Stderr}, nil
}

func createTopic(cmd cli.Command, service topicService, a topicArgs) error {
	if strings.ContainsAny(a.topic, "._") {
		fmt.Fprintln(cmd.Stdout, "WARNING: Due to limitations in metric names, topics with a period ('.') "+
			"or underscore ('_') could collide. To avoid issues it is best to use either, but not both.")
	}
	if err := knownConfigs(a.configs); err != nil {
		return err
	}
	err := createAfterDeletion(service, a)
	switch {
	case err == nil:
		fmt.Fprintf(cmd.Stdout, "Created topic %s.\n", a.topic)
	case !a.ifNotExists || !topicExists(err):
		return err
	case markedForDeletion(err): // Kafka's tool exits with 0 too
		cmd.Warn(fmt.Sprintf("Topic '%s' was not created, because it is still marked for deletion.", a.topic))
	}
	return nil
}

// knownConfigs checks that configs have the form name=value and known names.
func knownConfigs(overrides []string) error {
	for _, c := range overrides {
		name, _, ok := strings.Cut(c, "=")
		if !ok {
			return &cli.ArgumentError{Reason: "requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\"."}
		}
		if config.Topic.Lookup(strings.TrimSpace(name)) == nil {
			return &cli.ArgumentError{Reason: "Unknown topic config name: " + strings.TrimSpace(name)}
		}
	}
	return nil
}

// matching lists the topics that --topic names, which is a regular expression; a name that fits
// none is an error unless --if-exists was given.
func matching(cmd cli.Command, service topicService, a topicArgs) ([]string, error) {
	all, _, err := service.list()
	if err != nil {
		return nil, err
	}
	sort.Strings(all)
	var pattern *regexp.Regexp
	if a.named {
		if pattern, err = regexp.Compile("^(?:" + strings.ReplaceAll(strings.Trim(strings.TrimSpace(a.topic), `"'`), ",", "|") + ")$"); err != nil {
			return nil, &cli.ArgumentError{Reason: a.topic + " is an invalid regex."}
		}
	}
	names := slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		return pattern != nil && !pattern.MatchString(name) || a.excludeInternal && cluster.IsInternal(name)
	})
	if len(names) > 0 || !a.named || a.ifExists || cli.Compat39() && a.topic == "" {
		return names, nil
	}
	if nearest := cli.NearestTopic(a.topic, all); nearest != "" {
		fmt.Fprintf(cmd.Stderr, "Topic %.300q does not exist. Did you mean %s?\n", a.topic, nearest)
	}
	if cli.Compat39() {
		return nil, &cli.ArgumentError{Reason: fmt.Sprintf("Topic 'Optional[%s]' does not exist as expected", a.topic)}
	}
	return nil, &cli.ArgumentError{Reason: fmt.Sprintf("Topic '%s' does not exist as expected", a.topic)}
}

func listTopics(cmd cli.Command, service topicService, a topicArgs) error {
	names, deleting, err := service.list()
	if err != nil {
		return err
	}
	sort.Strings(names)
	a.ifExists = true
	if a.named {
		if names, err = matching(cmd, service, a); err != nil {
			return err
		}
	}
	cmd, flush := cmd.Buffered()
	defer flush()
	printed := 0
	for _, name := range names {
		if a.excludeInternal && cluster.IsInternal(name) {
			continue
		}
		printed++
		if deleting[name] {
			name += " - marked for deletion"
		}
		fmt.Fprintln(cmd.Stdout, name)
	}
	if printed == 0 && cli.Compat39() {
		fmt.Fprintln(cmd.Stdout)
	}
	return nil
}

func describeTopics(cmd cli.Command, service topicService, a topicArgs, names []string) error {
	described, err := service.describe(names, a)
	if err != nil {
		return err
	}
	cmd, flush := cmd.Buffered()
	defer flush()
	for _, t := range described {
		if a.overridesOnly && len(t.configs) == 0 {
			continue
		}
		if a.filter == "" {
			printTopic(cmd.Stdout, t)
		}
		if a.overridesOnly {
			continue
		}
		for _, p := range t.Partitions {
			if shown(p, t, a.filter) {
				printPartition(cmd.Stdout, t, p)
			}
		}
	}
	return nil
}

func printTopic(w io.Writer, t topicDescription) {
	fmt.Fprintf(w, "Topic: %s", t.Name)
	if t.ID != "" {
		fmt.Fprintf(w, "\tTopicId: %s", t.ID)
	}
	configs := make([]string, len(t.configs))
	for i, s := range t.configs {
		configs[i] = s.String()
	}
	fmt.Fprintf(w, "\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s", len(t.Partitions), t.ReplicationFactor, strings.Join(configs, ","))
	if t.deleting {
		fmt.Fprint(w, "\tMarkedForDeletion: true")
	}
	fmt.Fprintln(w)
}

func printPartition(w io.Writer, t topicDescription, p cluster.Partition) {
	leader := "none"
	if !p.Unavailable() {
		leader = strconv.Itoa(int(p.Leader))
	}
	fmt.Fprintf(w, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s", t.Name, p.ID, leader, phrase.Join(p.Replicas, ","), phrase.Join(p.ISR, ","))
	if len(p.Adding) > 0 || len(p.Removing) > 0 {
		fmt.Fprintf(w, "\tAdding Replicas: %s\tRemoving Replicas: %s", phrase.Join(p.Adding, ","), phrase.Join(p.Removing, ","))
	}
	if cli.Compat39() {
		fmt.Fprintf(w, "\tElr: %s\tLastKnownElr: N/A", cmp.Or(phrase.Join(p.Eligible, ","), "N/A"))
	}
	if t.deleting {
		fmt.Fprint(w, "\tMarkedForDeletion: true")
	}
	fmt.Fprintln(w)
}

// shown reports whether --describe shows a partition under the filter that was given.
func shown(p cluster.Partition, t topicDescription, filter string) bool {
	switch filter {
	case "under-replicated-partitions":
		return p.UnderReplicated()
	case "under-min-isr-partitions":
		return p.UnderMinISR(t.MinISR)
	case "at-min-isr-partitions":
		return p.AtMinISR(t.MinISR)
	case "unavailable-partitions":
		return p.Unavailable()
	}
	return true
}
