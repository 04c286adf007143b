package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"barnabas/config"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/security"
	"barnabas/tools/native/internal/topic"
	"barnabas/zkstate/admin"
)

// Configs belong to an entity: a topic, a broker, all brokers ("broker default"), a group, a user
// or a client. The user or client "default" applies to all that have no overrides.

const entities = "topic NAME, broker ID, broker default, group NAME, user NAME, user default, client ID or client default"

// Command is `barnabas config`.
func Command() *cli.Command {
	c := command.Parent("config", "get, set, unset and compare configs of topics, brokers, groups, users and clients", configGet(), configSet(), configUnset(), configDiff())
	return command.Like(c, kafkaConfigs)
}

type configDocument struct {
	Version int          `json:"version"`
	Kind    string       `json:"kind"`
	Name    string       `json:"name"`
	Configs []configLine `json:"settings"`
}

type configLine struct {
	Name      string  `json:"name"`
	Value     *string `json:"value"` // null if hidden, as for a password
	Source    string  `json:"source"`
	Default   *string `json:"default"` // null if not reported
	ReadOnly  bool    `json:"read_only"`
	Sensitive bool    `json:"sensitive"`
}

func (d *configDocument) Show(w io.Writer) {
	rows := [][]string{{"CONFIG", "VALUE", "SOURCE", "DEFAULT"}}
	for _, s := range d.Configs {
		source := s.Source
		if s.ReadOnly {
			source += ", read-only"
		}
		rows = append(rows, []string{s.Name, configValueText(s), source, output.TextOrDash(s.Default)})
	}
	output.Columns(w, rows)
}

func configValueText(s configLine) string {
	if s.Value == nil && s.Sensitive {
		return "(hidden)"
	}
	return output.TextOrDash(s.Value)
}

// sources are the display names of config sources.
var sources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig: "topic", kmsg.ConfigSourceDynamicBrokerConfig: "broker", kmsg.ConfigSourceDynamicDefaultBrokerConfig: "all-brokers",
	kmsg.ConfigSourceStaticBrokerConfig: "file", kmsg.ConfigSourceDefaultConfig: "default", kmsg.ConfigSourceDynamicBrokerLoggerConfig: "logger",
	kmsg.ConfigSourceGroupConfig: "group",
}

func configLineOf(s cluster.DescribedSetting) configLine {
	return configLine{Name: s.Name, Value: s.Value, Source: cmp.Or(sources[s.Source], "unknown"), Default: s.Default(),
		ReadOnly: s.ReadOnly, Sensitive: s.Sensitive}
}

// describeConfigs returns an entity's configs, sorted by name.
func describeConfigs(c *command.Call, kind, name string) ([]configLine, error) {
	var list []cluster.DescribedSetting
	var err error
	switch kind {
	case "topic":
		if err := c.RequireTopics([]string{name}); err != nil {
			return nil, err
		}
		list, err = c.Cluster.TopicConfig(c.Ctx, name)
	case "broker":
		if name == input.DefaultEntity {
			list, err = c.Cluster.DefaultBrokerConfig(c.Ctx)
			break
		}
		var id int32
		if id, err = registeredBroker(c, name); err == nil {
			list, err = c.Cluster.BrokerConfig(c.Ctx, id)
		}
	case "group":
		if list, err = c.Cluster.GroupConfig(c.Ctx, name); errors.Is(err, kerr.InvalidRequest) && name != "" {
			err = errors.New("groups have no configs here: the brokers need group.coordinator.rebalance.protocols=classic,consumer, " +
				"or classic,consumer,share for share groups")
		}
	case "user", "client":
		var quotas map[string]float64
		quotas, err = c.Cluster.QuotasOf(c.Ctx, quotaEntity(kind, name))
		for _, key := range slices.Sorted(maps.Keys(quotas)) {
			value := strconv.FormatFloat(quotas[key], 'f', -1, 64)
			list = append(list, cluster.DescribedSetting{Name: key, Value: &value, Source: -1})
		}
	default:
		err = command.UsageErrorf("%s is not one of %s", kind, entities)
	}
	lines := []configLine{}
	for _, s := range list {
		line := configLineOf(s)
		if kind == "user" || kind == "client" {
			line.Source = kind
		}
		lines = append(lines, line)
	}
	slices.SortFunc(lines, func(a, b configLine) int { return cmp.Compare(a.Name, b.Name) })
	return lines, err
}

// quotaEntity returns the entity of one user or client, or of their default.
func quotaEntity(kind, name string) admin.QuotaEntity {
	part := admin.EntityPart{Type: map[string]string{"user": admin.UserPart, "client": admin.ClientIDPart}[kind]}
	if name != input.DefaultEntity {
		part.Name = &name
	}
	return admin.QuotaEntity{part}
}

// registeredBroker parses the id of a registered broker.
func registeredBroker(c *command.Call, text string) (int32, error) {
	id, err := input.BrokerID(text)
	if err != nil {
		return 0, err
	}
	alive, _, err := c.Cluster.Brokers(c.Ctx)
	if err != nil || slices.ContainsFunc(alive, func(b cluster.Broker) bool { return b.ID == id }) {
		return id, err
	}
	down, _ := c.Cluster.DownBrokers(c.Ctx) // without them, nothing shows that the broker exists
	if slices.Contains(down, id) {
		return id, &command.DownBrokerError{ID: id, Consequence: "its configs cannot be read or changed"}
	}
	return id, &cluster.NotFoundError{Kind: "broker", Name: text}
}

func configGet() *cli.Command {
	return command.Spec{
		Name: "get", Usage: "show configs and their sources", Arguments: "KIND NAME [CONFIG...]", MinArgs: 2, MaxArgs: -1,
		Help: `KIND NAME is one of ` + entities + `. Without config names it shows the configs that are set explicitly, and with --all every config. The default is shown if the broker reports it. The configs of users and clients are quotas.

The source is topic, broker, all-brokers, file (server.properties), default, group, user or client.

Fields: kind, name, settings (name, value, source, default, read_only, sensitive).

    barnabas config get topic orders
    barnabas config get broker 1 log.retention.ms -o json`,
		Flags: []cli.Flag{&cli.BoolFlag{Name: "all", Usage: "include configs that have their default value"}},
		Run: func(c *command.Call) (output.Document, error) {
			args := c.Args().Slice()
			lines, err := describeConfigs(c, args[0], args[1])
			if err != nil {
				return nil, err
			}
			d := &configDocument{documents.Version, args[0], args[1], []configLine{}}
			for _, line := range lines {
				set := line.Source != "default" && (args[0] != "topic" && args[0] != "group" || line.Source == args[0])
				if wanted := args[2:]; len(wanted) > 0 && slices.Contains(wanted, line.Name) || len(wanted) == 0 && (set || c.Bool("all")) {
					d.Configs = append(d.Configs, line)
				}
			}
			for _, name := range args[2:] {
				if !slices.ContainsFunc(d.Configs, func(s configLine) bool { return s.Name == name }) {
					return nil, &cluster.NotFoundError{Kind: "config", Name: name}
				}
			}
			return d, nil
		},
	}.Build()
}

func configSet() *cli.Command {
	return command.Spec{
		Name: "set", Usage: "set configs; if one is invalid, none is set", Arguments: "KIND NAME CONFIG=VALUE...", MinArgs: 3, MaxArgs: -1, Alters: true, Warns: true,
		Help: `KIND NAME is one of ` + entities + `. Durations, sizes and rates may have units, such as 7d, 1GiB or 10MB/s. With --dry-run the brokers only validate the change.

` + command.ChangeFields + `

    barnabas config set topic orders retention.ms=1d cleanup.policy=compact,delete --dry-run
    barnabas config set group workers share.delivery.count.limit=3
    barnabas config set client billing consumer_byte_rate=1048576`,
		Run: func(c *command.Call) (output.Document, error) {
			args := c.Args().Slice()
			set, err := input.ParseConfigs(args[2:])
			if err != nil {
				return nil, err
			}
			return alter(c, args[0], args[1], set, nil)
		},
	}.Build()
}

func configUnset() *cli.Command {
	return command.Spec{
		Name: "unset", Usage: "remove config overrides", Arguments: "KIND NAME CONFIG...", MinArgs: 3, MaxArgs: -1, Alters: true, Warns: true,
		Help: `The configs revert to the broker's value or to the default that 'barnabas config get' shows. KIND NAME is one of ` + entities + `.

` + command.ChangeFields,
		Run: func(c *command.Call) (output.Document, error) {
			args := c.Args().Slice()
			return alter(c, args[0], args[1], nil, args[2:])
		},
	}.Build()
}

// alter changes an entity's configs, all or none.
func alter(c *command.Call, kind, name string, set []cluster.Setting, remove []string) (output.Document, error) {
	now, err := describeConfigs(c, kind, name)
	if err != nil {
		return nil, err
	}
	own := map[string]*string{}
	for _, s := range now {
		if s.Source == kind || name == input.DefaultEntity && s.Source == "all-brokers" {
			own[s.Name] = s.Value
		}
	}
	return c.Validated(name, func(d *command.Changes) error {
		err := alterEntity(c, kind, name, set, remove, d.DryRun)
		for _, s := range set {
			if config.IsSecret(s.Name, s.Value) {
				s.Value = "(hidden)"
			}
			_ = d.Result(command.Change{Kind: kind, Name: name, Action: "set", What: s.Name, From: own[s.Name], To: &s.Value}, err)
		}
		var kept map[string]error
		if err == nil && !d.DryRun && kind == "topic" {
			kept = topic.KeptByMirror(c, name, remove)
		}
		failures := []error{err}
		for _, key := range remove {
			failures = append(failures, d.Result(command.Change{Kind: kind, Name: name, Action: "remove", What: key, From: own[key]}, cmp.Or(err, kept[key])))
		}
		return command.ExitOfFirst(failures)
	})
}

// alterEntity is a step of validated.
func alterEntity(c *command.Call, kind, name string, set []cluster.Setting, remove []string, dry bool) error {
	if kind == "user" || kind == "client" {
		ops, err := security.QuotaOps(set)
		if err != nil {
			return err
		}
		for _, key := range remove {
			ops = append(ops, admin.QuotaOp{Key: key, Remove: true})
		}
		return security.AlterQuotas(c, quotaEntity(kind, name), ops, dry)
	}
	if kind == "group" {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}
		for _, s := range set {
			r.Configs = append(r.Configs, cluster.Change(s.Name, &s.Value))
		}
		for _, key := range remove {
			r.Configs = append(r.Configs, cluster.Change(key, nil))
		}
		for _, s := range set {
			if s.Name == groupconfig.DeadLetterTopic && dry {
				c.Warnings = append(c.Warnings, warning.DeadLetterTopic(c.Ctx, c.Cluster, name, s.Value)...)
			}
		}
		return c.Cluster.AlterConfigs(c.Ctx, dry, r)
	}
	resource := name
	if kind == "broker" && name == input.DefaultEntity {
		resource = ""
	}
	err := c.Cluster.AlterEntity(c.Ctx, kind == "topic", resource, set, remove, dry)
	if err == nil && dry {
		c.Warnings = configWarnings(c, kind, name, set, remove)
	}
	return err
}

type diffDocument struct {
	Version     int        `json:"version"`
	Kind        string     `json:"kind"`
	Left        string     `json:"left"`
	Right       string     `json:"right"` // "default": the default values
	Differences []diffLine `json:"differences"`
}

type diffLine struct {
	Name  string  `json:"name"`
	Left  *string `json:"left"`
	Right *string `json:"right"`
}

func (d *diffDocument) Show(w io.Writer) {
	if len(d.Differences) == 0 {
		fmt.Fprintf(w, "The configs of %s %s and %s are the same.\n", d.Kind, d.Left, d.Right)
		return
	}
	rows := [][]string{{"CONFIG", strings.ToUpper(d.Kind) + " " + d.Left, d.Right}}
	for _, l := range d.Differences {
		rows = append(rows, []string{l.Name, output.TextOrDash(l.Left), output.TextOrDash(l.Right)})
	}
	output.Columns(w, rows)
}

// differing returns the configs whose values differ. Hidden values are not compared.
func differing(left, right []configLine) []diffLine {
	a, b, hidden := map[string]*string{}, map[string]*string{}, map[string]bool{}
	for _, s := range left {
		a[s.Name], hidden[s.Name] = s.Value, s.Sensitive
	}
	for _, s := range right {
		b[s.Name], hidden[s.Name] = s.Value, hidden[s.Name] || s.Sensitive
	}
	out := []diffLine{}
	for _, name := range slices.Sorted(maps.Keys(hidden)) {
		l, r := a[name], b[name]
		same := l == r || l != nil && r != nil && *l == *r
		if !same && !hidden[name] {
			out = append(out, diffLine{name, l, r})
		}
	}
	return out
}

func configDiff() *cli.Command {
	return command.Spec{
		Name: "diff", Usage: "compare the configs of two resources, or of one with the defaults", Arguments: "KIND NAME [OTHER]", MinArgs: 2, MaxArgs: 3,
		Help: `Shows the effective configs that differ between two topics, brokers, groups, users or clients. Without OTHER it compares with the defaults. Passwords are not compared.

Fields: kind, left, right, differences (name, left, right).

    barnabas config diff topic orders payments
    barnabas config diff broker 1 2`,
		Run: func(c *command.Call) (output.Document, error) {
			kind, name := c.Args().Get(0), c.Args().Get(1)
			left, err := describeConfigs(c, kind, name)
			if err != nil {
				return nil, err
			}
			if c.NArg() == 3 {
				right, err := describeConfigs(c, kind, c.Args().Get(2))
				if err != nil {
					return nil, err
				}
				return &diffDocument{documents.Version, kind, name, c.Args().Get(2), differing(left, right)}, nil
			}
			var defaults []configLine
			left = slices.DeleteFunc(left, func(s configLine) bool { return s.Source == "default" })
			for _, s := range left {
				s.Value = s.Default
				defaults = append(defaults, s)
			}
			return &diffDocument{documents.Version, kind, name, input.DefaultEntity, differing(left, defaults)}, nil
		},
	}.Build()
}
