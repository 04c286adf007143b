package groups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

// Resetting a Kafka Streams application resets its state on the brokers: its group's committed
// offsets and its internal topics. Only its instances can delete their local state.

var streamsResetOptions = []options.Option{
	{Name: "application-id", Arity: options.One, Value: "String: id", Required: true, Doc: "The application's id (application.id)."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to",
		Doc: "Brokers to connect to, as host:port, separated by commas. (default: localhost:9092)"},
	{Name: "bootstrap-servers", Arity: options.One, Value: "String: urls", Doc: "Older name of --bootstrap-server."},
	{Name: "by-duration", Arity: options.One, Value: "String", Doc: "Reset input topics to the offsets at this duration before now: PnDTnHnMnS."},
	{Name: "config-file", Arity: options.One, Value: "String: file name", Doc: "Properties file with client configs."},
	{Name: "dry-run", Doc: "Only show what would be done."},
	{Name: "execute", Doc: "Perform the reset. This is the default."},
	{Name: "force", Doc: "Remove the group's members: stopped instances whose sessions have not expired yet. Stop running instances first, or they rejoin."},
	{Name: "from-file", Arity: options.One, Value: "String", Doc: "Reset input topics to the offsets in a CSV file: topic,partition,offset."},
	{Name: "help", Doc: "Print this text."},
	{Name: "input-topics", Arity: options.Many, Value: "String: list", Doc: "Topics that the application reads, " +
		"separated by commas. Their offsets are reset to the earliest, unless another option is given."},
	{Name: "intermediate-topics", Arity: options.Many, Value: "String: list",
		Doc: "Topics that the application writes and reads again, separated by commas. Their offsets are set to the end."},
	{Name: "internal-topics", Arity: options.Many, Value: "String: list",
		Doc: "Delete only these internal topics, separated by commas. --dry-run shows all of them."},
	{Name: "shift-by", Arity: options.One, Value: "Long: number-of-offsets", Doc: "Shift the input topics' offsets by this number, which may be negative."},
	{Name: "to-datetime", Arity: options.One, Value: "String", Doc: "Reset input topics to the offsets of a time: YYYY-MM-DDTHH:mm:SS.sss."},
	{Name: "to-earliest", Doc: "Reset input topics to the earliest offsets."},
	{Name: "to-latest", Doc: "Reset input topics to the latest offsets."},
	{Name: "to-offset", Arity: options.One, Value: "Long", Doc: "Reset input topics to one offset."},
	{Name: "version", Doc: "Print the version."},
	{Name: "zookeeper", Doc: "Accepted for old scripts; ZooKeeper is not contacted."},
}

// streamsResetModes are the reset scenarios. At most one may be given.
var streamsResetModes = []string{"to-offset", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "shift-by"}

// StreamsReset is kafka-streams-application-reset.
func StreamsReset(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.tools.StreamsResetter", Options: streamsResetOptions, Stdout: stdout, Stderr: stderr,
		Intro: `This tool helps to reset a Streams application, so that it processes its input from scratch.
* The offsets of its input topics are reset, to the first ones or to where an option says; those of its intermediate topics go to the end.
* Its own topics (<application.id>-...-changelog, -repartition and the like) are found and deleted. Output topics are left as they are.
* What its instances keep on their own disks stays there: delete it by KafkaStreams#cleanUp(), or by hand below state.dir.
* All its instances have to be stopped before.
What is done cannot be undone: look at it with --dry-run first.
`}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if set.Has("execute") && set.Has("dry-run") {
		return cmd.Usage("Only one of --dry-run and --execute can be specified")
	}
	if reason := cli.AtMostOne(set, streamsResetModes); reason != "" {
		return cmd.Usage(reason)
	}
	complete, err := streamsReset(cmd, set)
	if err != nil {
		trace := cli.StackTrace(err)
		first, _, _ := strings.Cut(trace, "\n")
		fmt.Fprintf(stderr, "ERROR: %s\n%s", first, trace)
		return 1
	}
	if !complete {
		return 1
	}
	return 0
}

// streamsApplication is the application to reset.
type streamsApplication struct {
	cmd                 cli.Command
	set                 *options.Set
	cluster             *cluster.Cluster
	ctx                 context.Context
	props               map[string]string // of the client
	id                  string
	input, intermediate []string
	topics              []string // existing topics, without Kafka's internal ones
	dryRun              bool
	reset               *cluster.Reset // of the input topics, once it has been read
}

// streamsReset resets an application. complete is false if a named topic does not exist.
func streamsReset(cmd cli.Command, set *options.Set) (complete bool, err error) {
	const timeout = 5 * time.Minute
	props, err := connect.Options{Servers: []string{"bootstrap-server", "bootstrap-servers"}, File: "config-file", Single: ""}.Properties(set)
	if err != nil {
		return false, err
	}
	if !set.Has("bootstrap-server") && !set.Has("bootstrap-servers") {
		props["bootstrap.servers"] = "localhost:9092"
	}
	id, err := set.Value("application-id")
	if err != nil {
		return false, err
	}
	client, err := connect.Admin{Stderr: cmd.Stderr}.ConnectWith(props)
	if err != nil {
		return false, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	a := streamsApplication{cmd: cmd, set: set, cluster: cluster.New(client), ctx: ctx, props: props, id: id, dryRun: set.Has("dry-run"),
		input: listed(set, "input-topics"), intermediate: listed(set, "intermediate-topics")}
	if set.Has("force") && a.input != nil { // validate first, so that a bad date or file does not remove the members
		reset, err := a.readReset()
		if err != nil {
			return false, err
		}
		a.reset = &reset
	}
	if err := a.removeMembers(); err != nil {
		return false, err
	}
	if a.topics, err = a.cluster.TopicNames(ctx); err != nil {
		return false, err
	}
	a.topics = slices.DeleteFunc(a.topics, cluster.IsInternal)
	if a.dryRun {
		fmt.Fprintln(cmd.Stdout, "----Dry run displays the actions which will be performed when running Streams Reset Tool----")
	}
	if complete, err = a.resetOffsets(); err != nil {
		return false, err
	}
	return complete, a.deleteInternalTopics()
}

// listed returns the comma-separated values of an option.
func listed(set *options.Set, option string) (list []string) {
	for _, value := range set.Values(option) {
		list = append(list, strings.Split(value, ",")...)
	}
	return list
}

// removeMembers ensures that the group is empty, since members would keep committing.
func (a streamsApplication) removeMembers() error {
	described, err := a.cluster.AwaitGroups(a.ctx, []string{a.id})
	if err != nil {
		return err
	}
	group := described[a.id]
	switch {
	case errors.Is(group.Err, kerr.GroupIDNotFound):
		return nil
	case group.Err != nil:
		return group.Err
	case len(group.Members) == 0:
		return nil
	case !a.set.Has("force"):
		texts := make([]string, len(group.Members))
		for i, m := range group.Members {
			texts[i] = memberText(m)
		}
		return &cli.Exception{Class: "java.lang.IllegalStateException",
			Reason: fmt.Sprintf("Consumer group '%s' is still active and has following members: %s. "+
				"Make sure to stop all running application instances before running the reset tool. "+
				"You can use option '--force' to remove active members from the group.", a.id, cli.JavaList(texts))}
	}
	fmt.Fprintf(a.cmd.Stdout, "Force deleting all active members in the group: %s\n", a.id)
	return a.cluster.RemoveMembers(a.ctx, a.id, group.Members)
}

// memberText is a member as Kafka's tools print it.
func memberText(m kadm.DescribedGroupMember) string {
	instance, target := "null", ""
	if m.InstanceID != nil {
		instance = *m.InstanceID
	}
	if cli.Compat39() {
		target = ", targetAssignment=Optional.empty"
	}
	return fmt.Sprintf("(memberId=%s, groupInstanceId=%s, clientId=%s, host=%s, assignment=(topicPartitions=%s)%s)",
		m.MemberID, instance, m.ClientID, m.ClientHost,
		cli.JoinPartitions(cluster.Assigned(m), ","), target)
}

// internalTopicPattern matches the names of Kafka Streams' internal topics, after the application
// id.
var internalTopicPattern = regexp.MustCompile(`(-changelog|-repartition|-subscription-registration-topic|-subscription-response-topic|.-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$`)

// internalTopics returns the application's internal topics. Input and intermediate topics never
// count, whatever their names.
func (a streamsApplication) internalTopics() (own []string) {
	for _, topic := range a.topics {
		if strings.HasPrefix(topic, a.id+"-") && internalTopicPattern.MatchString(topic) &&
			!slices.Contains(a.input, topic) && !slices.Contains(a.intermediate, topic) {
			own = append(own, topic)
		}
	}
	return own
}

// deleteInternalTopics deletes the application's internal topics, or only the named ones.
func (a streamsApplication) deleteInternalTopics() error {
	own, out := a.internalTopics(), a.cmd.Stdout
	switch named := listed(a.set, "internal-topics"); {
	case named != nil:
		for _, topic := range named {
			if !slices.Contains(own, topic) {
				return &cli.ArgumentError{Reason: fmt.Sprintf("Invalid topic specified in the --internal-topics option: "+
					"%s is not an internal topic of the application; --dry-run without the option lists them", topic)}
			}
		}
		own = named
		fmt.Fprintf(out, "Deleting specified internal topics %s\n", cli.JavaList(own))
	case cli.Compat39():
		fmt.Fprintf(out, "Deleting inferred internal topics %s\n", cli.JavaList(own))
	default:
		fmt.Fprintf(out, "Deleting all internal/auto-created topics for application %s\n", a.id)
		if a.dryRun && own != nil {
			fmt.Fprintf(out, "Topic: %s\n", strings.Join(own, "\nTopic: "))
		}
	}
	if !a.dryRun {
		failed, err := a.cluster.DeleteEachTopic(a.ctx, own)
		if err != nil {
			return err
		}
		for _, topic := range slices.Sorted(maps.Keys(failed)) {
			fmt.Fprintf(a.cmd.Stderr, "ERROR: deleting topic %s\n%s", topic, cli.StackTrace(failed[topic]))
		}
		if len(failed) > 0 {
			return &cli.Exception{Class: "java.lang.RuntimeException", Reason: "Encountered an error deleting one or more topics"}
		}
	}
	fmt.Fprintln(out, "Done.")
	return nil
}
