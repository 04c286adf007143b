package native

import (
	"cmp"
	"context"
	"embed"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/config"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/tools/cluster"
	"barnabas/tools/input/clusterfile"
	"barnabas/tools/input/quickstartfile"
	"barnabas/tools/input/units/unitflags"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/security"
)

// For completion, a shell passes the words of the line and gets the candidates for the last one.
// They follow from the command tree, except names, which are fetched from the cluster. Offering
// nothing is better than blocking the shell or printing an error while the user types.

// completionTimeout limits the request for names.
const completionTimeout = 1500 * time.Millisecond

// maxCandidates limits the number of candidates.
const maxCandidates = 1000

//go:embed completion
var completionScripts embed.FS

var shells = []string{"bash", "zsh", "fish"}

func completionCommand() *cli.Command {
	return &cli.Command{Name: "completion", Usage: "print a shell completion script",
		ArgsUsage: "SHELL", Category: command.Category, HideHelpCommand: true, OnUsageError: command.Refuse,
		Flags: unitflags.WithUnits([]cli.Flag{command.TimeoutFlag(true), command.Spec{}.YesFlag()}),
		Description: "SHELL is " + strings.Join(shells, ", ") + `. Topics, groups, brokers, users and mirrors are completed from the cluster in --bootstrap-server or BARNABAS_BOOTSTRAP, if it responds promptly. Config keys and the names of --context are completed too.

    . <(barnabas completion bash)
    barnabas completion zsh > "${fpath[1]}/_barnabas"
    barnabas completion fish > ~/.config/fish/completions/barnabas.fish

` + command.ExitCodes,
		Action: func(ctx *cli.Context) error {
			if ctx.NArg() != 1 || !slices.Contains(shells, ctx.Args().First()) {
				return command.Refuse(ctx, command.UsageErrorf("expected one of: %s", strings.Join(shells, ", ")), true)
			}
			script, err := completionScripts.ReadFile("completion/" + ctx.Args().First())
			if err != nil {
				return err
			}
			_, err = ctx.App.Writer.Write(script)
			return err
		}}
}

// CompleteCommand is the hidden command that the completion scripts call.
func CompleteCommand() *cli.Command {
	return &cli.Command{Name: "__complete", Hidden: true, HideHelp: true, SkipFlagParsing: true, Action: func(ctx *cli.Context) error {
		w := completionOf(ctx.App.Commands, ctx.Args().Slice())
		bounded, cancel := context.WithTimeout(ctx.Context, completionTimeout)
		defer cancel()
		printCandidates(ctx.App.Writer, w, fetchNames(bounded, w))
		return nil
	}}
}

// completion describes the candidates for a word.
type completion struct {
	prefix  string      // the part already typed
	before  string      // precedes each name, such as --topic=
	words   []candidate // known without a request
	names   string      // the kind of names to fetch: topic, group, broker, user, mirror, or "" for none
	options map[string]string
}

type candidate struct{ word, usage string }

// completionOf returns the completion of a line's last word.
func completionOf(commands []*cli.Command, line []string) completion {
	w := completion{options: map[string]string{}}
	if len(line) == 0 {
		line = []string{""}
	}
	w.prefix = line[len(line)-1]
	var current *cli.Command
	var arguments []string
	option := "" // the flag whose value comes next
	level := commands
	for _, word := range line[:len(line)-1] {
		if option != "" {
			w.options[option], option = word, ""
			continue
		}
		if name, isOption := strings.CutPrefix(word, "-"); isOption && current != nil {
			name, value, joined := strings.Cut(strings.TrimPrefix(name, "-"), "=")
			switch {
			case joined:
				w.options[name] = value
			case name != "watch" && command.TakesValue(current, name):
				option = name
			}
			continue
		}
		if at := slices.IndexFunc(level, func(c *cli.Command) bool { return c.HasName(word) }); at >= 0 && len(arguments) == 0 {
			current, level = level[at], level[at].Subcommands
			continue
		}
		arguments = append(arguments, word)
	}
	name, _, joined := strings.Cut(strings.TrimLeft(w.prefix, "-"), "=")
	switch {
	case option != "":
		w.value(current, option)
	case current != nil && strings.HasPrefix(w.prefix, "-") && joined:
		w.before = w.prefix[:strings.IndexByte(w.prefix, '=')+1]
		w.value(current, name)
	case current != nil && strings.HasPrefix(w.prefix, "-"):
		w.flags(current)
	case len(level) > 0 && len(arguments) == 0:
		for _, c := range level {
			if !c.Hidden {
				w.words = append(w.words, candidate{c.Name, c.Usage})
			}
		}
	case current != nil:
		w.argument(current.ArgsUsage, arguments)
	}
	return w
}

func (w *completion) flags(c *cli.Command) {
	for _, f := range c.VisibleFlags() {
		usage := ""
		if d, ok := f.(cli.DocGenerationFlag); ok {
			usage = strings.ReplaceAll(d.GetUsage(), "`", "")
		}
		for _, name := range f.Names() {
			if len(name) > 1 {
				w.words = append(w.words, candidate{"--" + name, usage})
			}
		}
	}
}

// plain adds fixed candidates.
func (w *completion) plain(words ...string) {
	for _, word := range words {
		w.words = append(w.words, candidate{word: word})
	}
}

// value completes the value of a flag.
func (w *completion) value(c *cli.Command, option string) {
	switch option {
	case "topic", "group", "broker", "user":
		w.names = option
	case "config":
		if strings.HasPrefix(c.ArgsUsage, "TOPIC") { // elsewhere it is a file
			w.configKeys("topic", "=", true)
		}
	case "delete-config":
		w.configKeys("topic", "", true)
	case "context":
		path, _ := clusterfile.Path(cmp.Or(w.options["clusters-file"], os.Getenv("BARNABAS_CLUSTERS_FILE")))
		clusters, _ := clusterfile.Read(path)
		for _, one := range clusters {
			w.words = append(w.words, candidate{one.Name, one.Bootstrap})
		}
	case "output", "o":
		w.plain(output.Formats...)
	case "principal", "super-user":
		w.before, w.names = w.before+"User:", "user"
	}
}

// configKeys adds the config keys of a kind of entity; with dynamic, only those that can be changed.
func (w *completion) configKeys(kind, suffix string, dynamic bool) {
	var keys []config.Key
	switch kind {
	case "topic":
		keys = config.Topic.Keys()
	case "broker":
		keys = slices.DeleteFunc(slices.Concat(config.Broker.Keys(), config.Own.Keys()), func(k config.Key) bool { return dynamic && k.Update == config.ReadOnly })
	case "group":
		for _, k := range groupconfig.Broker(func(string) string { return "share" }).Keys() {
			keys = append(keys, k.Key)
		}
	case "user", "client":
		for _, name := range security.QuotaNames {
			w.plain(name + suffix)
		}
	}
	for _, k := range keys {
		if !k.Internal {
			w.plain(k.Name + suffix)
		}
	}
}

// argument completes a command's argument. usage names the arguments as in the help.
func (w *completion) argument(usage string, given []string) {
	kinds := strings.Fields(usage)
	if len(kinds) == 0 {
		return
	}
	at := len(given)
	if at >= len(kinds) {
		at = len(kinds) - 1
		if !strings.Contains(strings.ReplaceAll(kinds[at], ",...", ""), "...") {
			return
		}
	}
	switch kind, _, _ := strings.Cut(strings.Trim(kinds[at], "[]."), "["); kind {
	case "CONFIG":
		w.configKeys(given[0], "", kinds[at] == "CONFIG...") // optional keys are read, not removed
	case "CONFIG=VALUE":
		w.configKeys(given[0], "=", true)
	case "QUOTA":
		w.plain(security.QuotaNames...)
	case "QUOTA=VALUE":
		for _, name := range security.QuotaNames {
			w.plain(name + "=")
		}
	case "TOPIC", "GROUP", "USER", "MIRROR":
		w.names = strings.ToLower(kind)
	case "BROKER", "OLD", "NEW":
		w.names = "broker"
	case "SHELL":
		w.plain(shells...)
	case "KIND":
		w.plain("topic", "broker", "group", "user", "client")
	case "NAME":
		w.names = given[at-1]
	case "PRINCIPAL":
		w.before, w.names = "User:", "user"
	case "OPERATION":
		w.plain("read", "write", "create", "delete", "alter", "describe", "cluster-action",
			"describe-configs", "alter-configs", "idempotent-write", "create-tokens", "describe-tokens", "all")
	case "RESOURCE":
		kind, _, named := strings.Cut(w.prefix, ":")
		if named && (kind == "topic" || kind == "group") {
			w.before, w.names = kind+":", kind
			return
		}
		w.plain("topic:", "group:", "cluster", "transactional-id:", "delegation-token:", "user:")
	}
}

// fetchNames fetches the names from the cluster. It returns none on a timeout.
func fetchNames(ctx context.Context, w completion) []string {
	if w.names == "" || w.before != "" && !strings.HasPrefix(w.prefix, w.before) && !strings.HasPrefix(w.before, w.prefix) {
		return nil
	}
	server, file := cmp.Or(os.Getenv("BARNABAS_BOOTSTRAP"), quickstartfile.DefaultServers()), os.Getenv("BARNABAS_COMMAND_CONFIG")
	if name := cmp.Or(w.options["context"], os.Getenv("BARNABAS_CONTEXT")); name != "" && w.options["bootstrap-server"] == "" {
		c, err := clusterfile.Find(cmp.Or(w.options["clusters-file"], os.Getenv("BARNABAS_CLUSTERS_FILE")), name)
		if err != nil {
			return nil
		}
		server, file = c.Bootstrap, c.CommandConfig
	}
	client, err := connect.FromFile(cmp.Or(w.options["bootstrap-server"], server), cmp.Or(w.options["command-config"], file),
		"barnabas", kgo.RequestTimeoutOverhead(completionTimeout), kgo.RetryTimeout(completionTimeout))
	if err != nil {
		return nil
	}
	defer client.Close()
	admin := cluster.New(client)
	var names []string
	switch w.names {
	case "topic":
		names, _ = admin.TopicNames(ctx)
	case "group":
		groups, _ := admin.WithShareGroups().Groups(ctx)
		for _, g := range groups {
			names = append(names, g.Name)
		}
	case "broker":
		brokers, _, _ := admin.Brokers(ctx)
		for _, b := range brokers {
			names = append(names, strconv.Itoa(int(b.ID)))
		}
	case "user":
		users, _ := admin.Users(ctx)
		for _, u := range users {
			names = append(names, u.User)
		}
	case "mirror":
		list, _ := admin.Mirrors(ctx, "")
		for _, m := range list {
			names = append(names, m.Name)
		}
	}
	return names
}

// printCandidates prints one candidate per line, followed by a tab and its description.
func printCandidates(out io.Writer, w completion, names []string) {
	all := slices.Clone(w.words)
	for _, name := range names {
		if !strings.ContainsFunc(name, unprintable) {
			all = append(all, candidate{word: name})
		}
	}
	all = slices.DeleteFunc(all, func(s candidate) bool { return !strings.HasPrefix(w.before+s.word, w.prefix) })
	for _, s := range all[:min(len(all), maxCandidates)] {
		if s.usage != "" {
			s.usage = "\t" + s.usage
		}
		fmt.Fprintln(out, w.before+s.word+s.usage)
	}
}

// unprintable reports characters that must not reach a command line, since group names are
// untrusted.
func unprintable(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }
