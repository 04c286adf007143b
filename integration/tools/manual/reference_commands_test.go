package manual

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// entry is a line of a help text: a command or an option, and its description.
type entry struct{ name, text string }

// helpPage is the parsed output of --help.
type helpPage struct {
	path, summary, usage          string
	commands, kafkaTools, options []entry
}

var (
	helpSection = regexp.MustCompile(`^[A-Z][A-Z ]*:$`)
	helpColumns = regexp.MustCompile(`\s{2,}`)
)

// helpOf runs the binary with an empty environment, so that no default depends on the machine.
func helpOf(t *testing.T, words ...string) helpPage {
	t.Helper()
	cmd := exec.Command(cluster.Binary(t), append([]string{"help"}, words...)...)
	cmd.Env = []string{}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)

	page := helpPage{path: strings.Join(words, " ")}
	var section, category string
	for line := range strings.Lines(string(out)) {
		if helpSection.MatchString(strings.TrimRight(line, "\n")) {
			section = strings.TrimSpace(line)
			continue
		}
		text := strings.TrimSpace(line)
		if text == "" {
			continue
		}
		columns := append(helpColumns.Split(text, 2), "")
		e := entry{columns[0], strings.TrimSuffix(columns[1], " (default: false)")}
		switch {
		case section == "NAME:":
			_, page.summary, _ = strings.Cut(text, " - ")
		case section == "USAGE:":
			page.usage += "    " + text + "\n"
		case section == "COMMANDS:" && e.text == "":
			category = e.name
		case section == "COMMANDS:" && strings.HasPrefix(category, "Kafka"):
			page.kafkaTools = append(page.kafkaTools, e)
		case section == "COMMANDS:" && !strings.HasPrefix(e.name, "help"):
			page.commands = append(page.commands, e)
		case section == "OPTIONS:" && e.text != "" && !strings.HasPrefix(e.name, "--help,"):
			page.options = append(page.options, e)
		}
	}
	return page
}

// subcommandHelpPages returns the help of each command under parent, depth first.
func subcommandHelpPages(t *testing.T, parent helpPage) (pages []helpPage) {
	for _, c := range parent.commands {
		name, _, _ := strings.Cut(c.name, ",")
		page := helpOf(t, append(strings.Fields(parent.path), name)...)
		require.NotEmpty(t, page.summary, page.path)
		pages = append(append(pages, page), subcommandHelpPages(t, page)...)
	}
	return pages
}

func entryTable(title string, entries []entry) string {
	if len(entries) == 0 {
		return ""
	}
	table := tableHead(title, "Description")
	for _, e := range entries {
		table += row(quoted(e.name), e.text)
	}
	return table
}

// commonOptions are the options that at least a quarter of the commands share, word for word.
func commonOptions(pages []helpPage) (common []entry) {
	uses := map[entry]int{}
	for _, page := range pages {
		for _, option := range page.options {
			if uses[option]++; uses[option] == len(pages)/4 {
				common = append(common, option)
			}
		}
	}
	return common
}

func TestTheCommandsReferenceIsCurrent(t *testing.T) {
	top := helpOf(t)
	require.NotEmpty(t, top.kafkaTools)
	pages := subcommandHelpPages(t, top)
	common := commonOptions(pages)

	text := "`barnabas help COMMAND` also prints a command's details, examples, JSON fields and exit codes.\n" + entryTable("Command", top.commands) +
		"\n## Kafka's tools\n\nRun them as `barnabas NAME` or `scripts/NAME.sh`. They take Kafka's options, which `--help` lists.\n" +
		entryTable("Tool", top.kafkaTools) +
		"\n## Common options\n\nEach command below names those that it takes.\n" + entryTable("Option", common)
	for _, page := range pages {
		level := strings.Repeat("#", 2+strings.Count(page.path, " "))
		text += "\n" + level + " barnabas " + page.path + "\n\n" + strings.ToUpper(page.summary[:1]) + page.summary[1:] + ".\n"
		if len(page.commands) == 0 || len(page.options) > 0 {
			text += "\n" + page.usage
		}
		var own []entry
		var shared []string
		for _, option := range page.options {
			if slices.Contains(common, option) {
				shared = append(shared, quoted(strings.TrimSuffix(strings.Fields(option.name)[0], ",")))
			} else {
				own = append(own, option)
			}
		}
		text += entryTable("Option", own)
		if len(shared) > 0 {
			text += "\nCommon options: " + strings.Join(shared, ", ") + ".\n"
		}
	}
	checkReference(t, "commands.md", "Command reference", text)
}
