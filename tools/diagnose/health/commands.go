package health

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"barnabas/tools/plan"
)

// Connection holds the connection flags for the shell commands that findings suggest.
type Connection struct {
	Bootstrap     string // for --bootstrap-server
	CommandConfig string // for --command-config; "" for none
}

// command is a barnabas command line for a POSIX shell. name is the command with its subcommand.
func (c Connection) command(name string, args ...string) string {
	words := []string{"barnabas", name, "--bootstrap-server", quote(c.Bootstrap)}
	switch {
	case c.CommandConfig == "":
	case name == "kafka-leader-election":
		words = append(words, "--admin.config", quote(c.CommandConfig))
	default:
		words = append(words, "--command-config", quote(c.CommandConfig))
	}
	for _, arg := range args {
		words = append(words, quote(arg))
	}
	return strings.Join(words, " ")
}

// Command is a barnabas command line for a POSIX shell, with the connection flags. name is the
// command with its subcommand.
func (c Connection) Command(name string, flags []string, operands ...string) string {
	return c.commandWithOperands(name, flags, operands...)
}

// Quote makes a string one word for a POSIX shell.
func Quote(word string) string { return quote(word) }

// commandWithOperands is like command, but appends operands: the names of topics, partitions or
// groups.
func (c Connection) commandWithOperands(name string, flags []string, operands ...string) string {
	if slices.ContainsFunc(operands, func(s string) bool { return strings.HasPrefix(s, "-") }) {
		operands = slices.Concat([]string{"--"}, operands)
	}
	return c.command(name, slices.Concat(flags, operands)...)
}

func (c Connection) alterTopic(topic string, change ...string) string {
	return c.commandWithOperands("topic alter", change, topic)
}

// planAndRunCommand returns a shell pipeline that plans a reassignment, runs it and waits for it.
// It passes --additional because the command of another finding may have started one.
func (c Connection) planAndRunCommand(goal string, args ...string) string {
	return c.command("plan "+goal, append([]string{"-o", "json"}, args...)...) + " | " + c.command("reassign run", "--wait", "--additional", "-")
}

// echoAssignmentPipe returns the start of a shell pipeline, "echo JSON | ", where JSON is the
// assignment in the format of a reassignment file.
func echoAssignmentPipe(a plan.Assignment) string {
	file, _ := json.Marshal(a.File()) // cannot fail: the file has only strings and numbers
	return "echo " + quote(string(file)) + " | "
}

// quote makes a string one word for a POSIX shell.
func quote(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=.,:/+@%"
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// pastable reports whether a name has no control characters, so that it can be copied from a
// terminal into a command.
func pastable(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) })
}
