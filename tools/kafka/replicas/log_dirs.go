package replicas

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
)

var logDirsOptions = []options.Option{
	{Name: "bootstrap-server", Arity: options.One, Value: "String: The server(s) to use for bootstrapping",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "broker-list", Arity: options.One, Value: "String: Broker list", Doc: "Ids of the brokers to query, as 0,1,2. Default: all brokers."},
	{Name: "command-config", Arity: options.One, Value: "String: Admin client property file", Doc: "Properties file with client configs."},
	{Name: "describe", Doc: "Describe the log directories. Required."},
	{Name: "help", Doc: "Print this text."},
	{Name: "topic-list", Arity: options.One, Value: "String: Topic list", Doc: "Topics to show, as topic1,topic2. Default: all topics."},
	{Name: "version", Doc: "Print the version."},
}

// LogDirs is kafka-log-dirs.
func LogDirs(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.LogDirsCommand",
		Intro: "This tool helps to query log directory usage on the specified brokers.", Options: logDirsOptions,
		Required: []string{"bootstrap-server", "describe"}, OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if err := logDirs(cmd, set); err != nil {
		if short, ok := errors.AsType[*cli.BareError](err); ok {
			fmt.Fprintln(stderr, short.Text)
			return 1
		}
		return cmd.Uncaught(err)
	}
	return 0
}

func logDirs(cmd cli.Command, set *options.Set) error {
	topics, err := set.Value("topic-list")
	if err != nil {
		return err
	}
	list, err := set.Value("broker-list")
	if err != nil {
		return err
	}
	client, err := connect.Admin{Stderr: cmd.Stderr}.Connect(connect.AdminClient, set)
	if err != nil {
		return err
	}
	defer client.Close()
	svc := &byBroker{cmd, client}
	alive, err := svc.brokers()
	if err != nil {
		return err
	}
	var live []int32
	for _, b := range alive {
		live = append(live, b.ID)
	}
	brokers := live
	if list != "" {
		if brokers, err = readBrokerList(strings.Trim(list, ",")); err != nil {
			return err
		}
		if missing := plan.Without(brokers, live); len(missing) > 0 {
			return &cli.BareError{Text: fmt.Sprintf("ERROR: The given brokers do not exist from --broker-list: "+
				"%s. Current existent brokers: %s", phrase.Join(missing, ","), phrase.Join(live, ","))}
		}
	}
	fmt.Fprintln(cmd.Stdout, "Querying brokers for log directories information")
	wanted := slices.DeleteFunc(strings.Split(topics, ","), func(t string) bool { return t == "" })
	all := make([]brokerDirs, len(brokers))
	failures := make([]error, len(brokers))
	var requests sync.WaitGroup // so that frozen brokers are waited for once
	for i, id := range brokers {
		requests.Go(func() { all[i], failures[i] = describeDirs(client, id, wanted) })
	}
	requests.Wait()
	var described []brokerDirs
	var responded []int32
	for i, id := range brokers {
		if failures[i] == nil {
			described, responded = append(described, all[i]), append(responded, id)
		} else if cluster.IsUnreachable(failures[i]) {
			failures[i] = fmt.Errorf("the log directories of broker %d are missing: %w", id, failures[i])
		} else {
			return failures[i]
		}
	}
	if len(responded) > 0 || len(brokers) == 0 {
		fmt.Fprintf(cmd.Stdout, "Received log directory information from brokers %s\n", phrase.Join(responded, ","))
		fmt.Fprintln(cmd.Stdout, dirsJSON(described))
	}
	return errors.Join(failures...)
}

// brokerDirs is one broker's log directories. 2.8 and 3.9 print the same fields in different
// orders.
type (
	brokerDirs struct {
		Broker  int32     `json:"broker"`
		LogDirs []dirInfo `json:"logDirs"`
	}
	dirInfo struct {
		LogDir     string        `json:"logDir"`
		Error      *string       `json:"error"`
		Partitions []dirReplicas `json:"partitions"`
	}
	dirInfo39 struct {
		Partitions []dirReplicas `json:"partitions"`
		Error      *string       `json:"error"`
		LogDir     string        `json:"logDir"`
	}
	dirReplicas struct {
		Partition string `json:"partition"`
		Size      int64  `json:"size"`
		OffsetLag int64  `json:"offsetLag"`
		IsFuture  bool   `json:"isFuture"`
	}
)

// MarshalJSON writes the fields in the order of the selected release.
func (d dirInfo) MarshalJSON() ([]byte, error) {
	if cli.Compat39() {
		return cli.PlainJSON(dirInfo39{d.Partitions, d.Error, d.LogDir}), nil
	}
	type plain dirInfo
	return cli.PlainJSON(plain(d)), nil
}

func describeDirs(client *kgo.Client, broker int32, topics []string) (brokerDirs, error) {
	dirs, err := cluster.New(client).Dirs(context.Background(), broker, nil)
	if err != nil {
		return brokerDirs{}, err
	}
	selected := lists.Set(topics)
	out := brokerDirs{Broker: broker, LogDirs: []dirInfo{}}
	for _, d := range dirs {
		info := dirInfo{LogDir: d.Path, Partitions: []dirReplicas{}}
		if d.Err != nil {
			class := cli.ExceptionClass(d.Err)
			info.Error = &class
		}
		for _, r := range d.Replicas {
			if len(topics) == 0 || selected[r.Partition.Topic] {
				info.Partitions = append(info.Partitions, dirReplicas{r.Partition.String(), r.Size, r.OffsetLag, r.Future})
			}
		}
		out.LogDirs = append(out.LogDirs, info)
	}
	return out, nil
}

func dirsJSON(brokers []brokerDirs) string {
	if brokers == nil {
		brokers = []brokerDirs{}
	}
	var file any = struct {
		Version int          `json:"version"`
		Brokers []brokerDirs `json:"brokers"`
	}{1, brokers}
	if cli.Compat39() {
		file = struct {
			Brokers []brokerDirs `json:"brokers"`
			Version int          `json:"version"`
		}{brokers, 1}
	}
	return string(cli.PlainJSON(file))
}
