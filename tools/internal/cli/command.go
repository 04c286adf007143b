package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"barnabas/tools/options"
)

// Command is what a command of Kafka's face says, and where.
type Command struct {
	Class          string // of the original, which stands in log lines
	Intro          string // first line of the help
	Options        []options.Option
	Required       []string // options without which the call makes no sense
	OnParseError   parseErrorStyle
	Stdout, Stderr io.Writer
}

// parseErrorStyle is what the original says when arguments cannot be read.
type parseErrorStyle int8

const (
	reasonAndHelp parseErrorStyle = iota
	AsException                   // thrown by the parser and caught by nobody
	OnlyReason
)

// Parse reads arguments. over tells that the command has ended with code: it was called wrongly, or asked for its help or version.
func (f Command) Parse(args []string) (set *options.Set, code int, over bool) {
	set, err := options.Parse(f.Options, args)
	if err != nil {
		return nil, f.unreadable(err), true
	}
	if code, over := f.common(set); over {
		return nil, code, true
	}
	switch lacking := set.Lacking(f.Options); {
	case lacking != nil:
		return nil, f.Usage("Missing required option(s) [" + strings.Join(lacking, ", ") + "]"), true
	case len(args) == 0:
		return nil, f.Usage(f.Intro), true
	}
	for _, needed := range f.Required {
		if !set.Has(needed) {
			return nil, f.Usage(Missing(needed)), true
		}
	}
	return set, 0, false
}

// unreadable says why arguments cannot be read and, beside what the original says, which option may have been meant.
func (f Command) unreadable(err error) int {
	meant := ""
	var unknown *options.UnknownError
	if errors.As(err, &unknown) && unknown.Meant != nil {
		meant = "\nDid you mean --" + strings.Join(unknown.Meant, " or --") + "?"
	}
	switch f.OnParseError {
	case AsException:
		class := "OptionException"
		if unknown != nil {
			class = "UnrecognizedOptionException"
		}
		fmt.Fprintf(f.Stderr, "Exception in thread \"main\" joptsimple.%s: %s%s\n", class, err, meant)
	case OnlyReason:
		fmt.Fprintf(f.Stderr, "%s%s\n", err, meant)
	default:
		return f.Usage(err.Error() + meant)
	}
	return 1
}

// Missing says that an option was not given.
func Missing(option string) string { return fmt.Sprintf("Missing required argument \"[%s]\"", option) }

// NotTogether says that two options exclude each other.
func NotTogether(option, other string) string {
	return fmt.Sprintf("Option \"[%s]\" can't be used with option \"[%s]\"", option, other)
}

// AtMostOne says which of some options exclude each other, "" where no more than one was given.
func AtMostOne(set *options.Set, names []string) string {
	first := ""
	for _, name := range names {
		switch {
		case !set.Has(name):
		case first == "":
			first = name
		default:
			return NotTogether(first, name)
		}
	}
	return ""
}

// Uncaught reports an error as the originals' main functions do when they let it through.
func (f Command) Uncaught(err error) int {
	if Compat39() {
		fmt.Fprintf(f.Stderr, "%s\n%s\n", err, StackTrace(err))
	} else {
		fmt.Fprintf(f.Stderr, "Exception in thread \"main\" %s", StackTrace(err))
	}
	return 1
}

// Compat39 tells whether the newer texts were asked for.
func Compat39() bool { return strings.HasPrefix(os.Getenv("BARNABAS_COMPAT"), "3.9") }

// Usage reports a wrong call: the reason, then the help, both on stderr, and exit code 1.
func (f Command) Usage(reason string) int {
	fmt.Fprintln(f.Stderr, reason)
	options.WriteHelp(f.Stderr, f.Options)
	return 1
}

// common handles --help and --version, which come before everything else; done tells that the command is over.
func (f Command) common(set *options.Set) (code int, done bool) {
	if set.Has("help") {
		return f.Usage(f.Intro), true
	}
	if set.Has("version") {
		if Compat39() {
			fmt.Fprintln(f.Stdout, "3.9.1")
		} else {
			fmt.Fprintln(f.Stdout, "2.8.2 (Commit:3146c6ff4a24cc24)")
		}
		return 0, true
	}
	return 0, false
}

// Strict tells whether failures that the originals pass over in silence end with exit code 1.
func Strict() bool { return os.Getenv("BARNABAS_STRICT") == "1" }

// LogLine begins a line of the originals' log.
func (f Command) LogLine(level string) string {
	return fmt.Sprintf("[%s] %s ", time.Now().Format("2006-01-02 15:04:05,000"), level)
}

// LogError writes an error as the originals' log does: a time, the exception's class and its message.
func (f Command) LogError(err error) {
	fmt.Fprintf(f.Stderr, "%s%s: %s\n (%s)\n", f.LogLine("ERROR"), ExceptionClass(err), err, f.Class)
}
