package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"barnabas/tools/kafka/options"
)

// Command describes one kafka-* tool: its options, its error style and its output streams.
type Command struct {
	Class          string // of Kafka's tool, for log lines
	Intro          string // first line of the help
	Options        []options.Option
	Required       []string // required options
	OnParseError   parseErrorStyle
	Stdout, Stderr io.Writer
}

// parseErrorStyle is how Kafka's tool reports arguments that it cannot parse.
type parseErrorStyle int8

const (
	reasonAndHelp parseErrorStyle = iota
	AsException                   // an uncaught exception of the parser
	OnlyReason
)

// Parse parses the arguments. over reports that the command has ended with code: after a usage
// error, --help or --version.
func (cmd Command) Parse(args []string) (set *options.Set, code int, over bool) {
	set, err := options.Parse(cmd.Options, args)
	if err != nil {
		return nil, cmd.parseError(err), true
	}
	if code, over := cmd.helpOrVersion(set); over {
		return nil, code, true
	}
	switch lacking := set.Lacking(cmd.Options); {
	case lacking != nil:
		return nil, cmd.Usage("Missing required option(s) [" + strings.Join(lacking, ", ") + "]"), true
	case len(args) == 0:
		return nil, cmd.Usage(cmd.Intro), true
	}
	for _, needed := range cmd.Required {
		if !set.Has(needed) {
			return nil, cmd.Usage(MissingOption(needed)), true
		}
	}
	return set, 0, false
}

// parseError prints Kafka's message for a parse error, and suggests options with a similar name.
func (cmd Command) parseError(err error) int {
	meant := ""
	var unknown *options.UnknownError
	if errors.As(err, &unknown) && unknown.Meant != nil {
		meant = "\nDid you mean --" + strings.Join(unknown.Meant, " or --") + "?"
	}
	switch cmd.OnParseError {
	case AsException:
		class := "OptionException"
		if unknown != nil {
			class = "UnrecognizedOptionException"
		}
		fmt.Fprintf(cmd.Stderr, "Exception in thread \"main\" joptsimple.%s: %s%s\n", class, err, meant)
	case OnlyReason:
		fmt.Fprintf(cmd.Stderr, "%s%s\n", err, meant)
	default:
		return cmd.Usage(err.Error() + meant)
	}
	return 1
}

// MissingOption is the message for a missing required option.
func MissingOption(option string) string {
	return fmt.Sprintf("Missing required argument \"[%s]\"", option)
}

// ConflictingOptions is the message for two mutually exclusive options.
func ConflictingOptions(option, other string) string {
	return fmt.Sprintf("Option \"[%s]\" can't be used with option \"[%s]\"", option, other)
}

// Given counts how many of the options were given.
func Given(set *options.Set, names ...string) (n int) {
	for _, name := range names {
		if set.Has(name) {
			n++
		}
	}
	return n
}

// Pick returns the options with these names, for a tool that shares them with another.
func Pick(from []options.Option, names ...string) []options.Option {
	return slices.DeleteFunc(slices.Clone(from), func(o options.Option) bool { return !slices.Contains(names, o.Name) })
}

// AtMostOne returns the message for the first two of the options that were both given, or "".
func AtMostOne(set *options.Set, names []string) string {
	first := ""
	for _, name := range names {
		switch {
		case !set.Has(name):
		case first == "":
			first = name
		default:
			return ConflictingOptions(first, name)
		}
	}
	return ""
}

// Uncaught prints an error as an exception that leaves the main function of Kafka's tool.
func (cmd Command) Uncaught(err error) int {
	if Compat39() {
		fmt.Fprintf(cmd.Stderr, "%s\n%s\n", err, StackTrace(err))
	} else {
		fmt.Fprintf(cmd.Stderr, "Exception in thread \"main\" %s", StackTrace(err))
	}
	return 1
}

// Compat39 reports whether BARNABAS_COMPAT selects the output of 3.9.
func Compat39() bool { return strings.HasPrefix(os.Getenv("BARNABAS_COMPAT"), "3.9") }

// Usage prints the reason and the help to stderr, and returns exit code 1.
func (cmd Command) Usage(reason string) int {
	fmt.Fprintln(cmd.Stderr, reason)
	options.WriteHelp(cmd.Stderr, cmd.Options)
	return 1
}

// helpOrVersion handles --help and --version, which come before everything else; done reports that
// the command is over.
func (cmd Command) helpOrVersion(set *options.Set) (code int, done bool) {
	if set.Has("help") {
		return cmd.Usage(cmd.Intro), true
	}
	if set.Has("version") {
		if Compat39() {
			fmt.Fprintln(cmd.Stdout, "3.9.1")
		} else {
			fmt.Fprintln(cmd.Stdout, "2.8.2 (Commit:3146c6ff4a24cc24)")
		}
		return 0, true
	}
	return 0, false
}

// Strict reports whether BARNABAS_STRICT gives exit code 1 to failures that Kafka's tools ignore.
func Strict() bool { return os.Getenv("BARNABAS_STRICT") == "1" }

// Lenient reports whether BARNABAS_STRICT keeps Kafka's exit code 0 for a tool that has dropped input,
// or has not made a change.
func Lenient() bool { return os.Getenv("BARNABAS_STRICT") == "0" }

// LogLine returns the prefix of a log4j line.
func (cmd Command) LogLine(level string) string {
	return fmt.Sprintf("[%s] %s ", time.Now().Format("2006-01-02 15:04:05,000"), level)
}

// Warn prints a warning as a log4j line.
func (cmd Command) Warn(text string) {
	fmt.Fprintf(cmd.Stderr, "%s%s (%s)\n", cmd.LogLine("WARN"), text, cmd.Class)
}

// LogError prints an error as a log4j line: the time, the exception class and the message.
func (cmd Command) LogError(err error) {
	fmt.Fprintf(cmd.Stderr, "%s%s: %s\n (%s)\n", cmd.LogLine("ERROR"), ExceptionClass(err), err, cmd.Class)
}
