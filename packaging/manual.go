package main

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"barnabas/app/cli"
)

var completionPaths = map[string]string{
	"bash": "share/bash-completion/completions/barnabas",
	"zsh":  "share/zsh/site-functions/_barnabas",
	"fish": "share/fish/vendor_completions.d/barnabas.fish",
}

// manual returns the completion scripts, and a man page for the program and for each command.
func (r *release) manual() (files []file, err error) {
	for shell, path := range completionPaths {
		script, err := output(nil, r.binary(host), "completion", shell)
		if err != nil {
			return nil, err
		}
		files = append(files, file{path: path, text: []byte(script)})
	}
	program := &urfave.Command{Usage: "a Kafka broker in ZooKeeper mode, and its tools"}
	for _, c := range append(cli.Commands(), program) {
		words := strings.Fields(c.Name)
		name := strings.Join(append([]string{"barnabas"}, words...), "-")
		body, err := r.helpSections(words, c)
		if err != nil {
			return nil, err
		}
		seeAlso := ".BR barnabas (1)"
		if c == program {
			seeAlso = "Each command has a page, such as\n.BR barnabas\\-broker (1)."
		}
		page := fmt.Sprintf(".TH %s 1 %s \"Barnabas %s\"\n.SH NAME\n%s \\- %s\n.SH DESCRIPTION\n%s.SH SEE ALSO\n%s\n",
			strings.ToUpper(name), r.date.Format("2006-01-02"), r.version, name, roff(c.Usage), body, seeAlso)
		files = append(files, file{path: "share/man/man1/" + name + ".1", text: []byte(page)})
	}
	return files, nil
}

// helpSections is the help of a command and of its subcommands, with the layout that it has.
func (r *release) helpSections(words []string, c *urfave.Command) (string, error) {
	cmd := exec.Command(r.binary(host), append([]string{"help"}, words...)...)
	cmd.Env = []string{} // the help shows defaults that come from variables
	help, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("barnabas help %s: %w\n%s", strings.Join(words, " "), err, help)
	}
	text := ".nf\n" + roff(strings.TrimSpace(string(help))) + "\n.fi\n"
	for _, sub := range c.VisibleCommands() {
		subWords := append(slices.Clone(words), sub.Name)
		section, err := r.helpSections(subWords, sub)
		if err != nil {
			return "", err
		}
		text += ".SS barnabas " + roff(strings.Join(subWords, " ")) + "\n" + section
	}
	return text, nil
}

// roff escapes text, so that options and quotes can be copied from the page.
var roff = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "\n.", "\n\\&.").Replace
