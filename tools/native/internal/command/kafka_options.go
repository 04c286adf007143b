package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// KafkaTool is a tool of Apache Kafka whose options users also try with a native command.
type KafkaTool struct {
	Name  string
	Hints []Hint // the first that fits is shown
	Only  string // the options that have no native form, separated by spaces
}

// Hint tells the native form of some options of a KafkaTool.
type Hint struct {
	Options string // their names without dashes, separated by spaces
	In      string // the names of the commands that it is for, separated by spaces; "" is all
	Text    string // {usage} stands for the command with its arguments
	// Redirects is set if Text names another native command to run, and not an option of this one.
	Redirects bool
}

// AsArgument is the text of a Hint for an option whose value is an argument of the native command.
func AsArgument(what string) string { return "give " + what + " as an argument: {usage}" }

// TimeoutInMillis is the Hint for a tool whose --timeout is a number of milliseconds.
var TimeoutInMillis = Hint{Options: "timeout", Text: "it counts milliseconds; here it needs a unit, as in --timeout 5s, and limits the whole command"}

// commonHints apply to every tool, after its own.
var commonHints = []Hint{{Options: "version", Redirects: true, Text: "run 'barnabas version'"}}

// ViaBrokers is the Hint for a tool that has had the option --zookeeper.
var ViaBrokers = Hint{Options: "zookeeper zk-tls-config-file", Text: "this command connects to the brokers; use --bootstrap-server HOST:PORT"}

// Like makes the usage errors of c and its subcommands explain the options of tools, and returns c.
func Like(c *cli.Command, tools ...KafkaTool) *cli.Command {
	c.OnUsageError = func(ctx *cli.Context, err error, _ bool) error { return refuse(ctx, err, tools) }
	for _, sub := range c.Subcommands {
		Like(sub, tools...)
	}
	return c
}

// explain returns the native form of one of the tool's options in the command c. Its Text is
// empty if the tool has no such option.
func (t KafkaTool) explain(c *cli.Command, option string) Hint {
	listed := func(list, name string) bool { return slices.Contains(strings.Fields(list), name) }
	for _, h := range slices.Concat(t.Hints, commonHints) {
		if listed(h.Options, option) && (h.In == "" || listed(h.In, c.Name)) {
			return h
		}
	}
	if listed(t.Only, option) {
		return Hint{Text: fmt.Sprintf("there is no native form; run 'barnabas %s'", t.Name)}
	}
	return Hint{}
}

// kafkaHints has a line for each option of the tools that the command has refused. The parser stops
// at the first one, so the others are taken from the command line.
func kafkaHints(ctx *cli.Context, message string, tools []KafkaTool) (lines []string) {
	usage := strings.TrimSpace(commandName(ctx) + " " + ctx.Command.ArgsUsage)
	for _, option := range givenOptions(givenArguments(ctx)) {
		badValue := strings.HasPrefix(message, "invalid value") && strings.Contains(message, " for flag -"+option+":")
		if slices.Contains(flagNames(ctx.Command), option) && (option != TimeoutInMillis.Options || !badValue) {
			continue
		}
		for _, tool := range tools {
			if text := tool.explain(ctx.Command, option).Text; text != "" {
				lines = append(lines, fmt.Sprintf("  --%s of %s: %s", option, tool.Name, strings.ReplaceAll(text, "{usage}", usage)))
				break
			}
		}
	}
	return lines
}

// givenOptions returns the names of the options among words, each once.
func givenOptions(words []string) (names []string) {
	for _, word := range words {
		if word == "--" {
			break
		}
		name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
		if strings.HasPrefix(word, "-") && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
