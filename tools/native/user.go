package native

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"barnabas/admin"
	"barnabas/admin/cluster"
	"barnabas/internal/diagnose/warning"
	"barnabas/internal/documents"
	"barnabas/textfile"
	"barnabas/tools/internal/passwords"
)

// A SCRAM password is read from standard input or a prompt. It is never an argument, which other
// users could see and the shell's history would keep.

func userCommand() *cli.Command {
	return parent("user", "list, add and remove SCRAM users", userList(), userAdd(), userRemove())
}

type usersDocument struct {
	Version int        `json:"version"`
	Users   []userLine `json:"users"`
}

type userLine struct {
	User        string           `json:"user"`
	Credentials []credentialLine `json:"credentials"`
	Error       *string          `json:"error"`
}

type credentialLine struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

func (d *usersDocument) show(w io.Writer) {
	rows := [][]string{{"USER", "MECHANISM", "ITERATIONS"}}
	for _, u := range d.Users {
		if u.Error != nil {
			rows = append(rows, []string{u.User, "unknown: " + *u.Error, "-"})
		}
		for _, c := range u.Credentials {
			rows = append(rows, []string{u.User, c.Mechanism, strconv.Itoa(int(c.Iterations))})
		}
	}
	columns(w, rows)
}

func usersOf(found []admin.ScramDescription) (*usersDocument, error) {
	d := &usersDocument{documents.Version, []userLine{}}
	var failed []error
	for _, u := range found {
		line := userLine{User: u.User, Credentials: []credentialLine{}}
		failed = append(failed, u.Err)
		if u.Err != nil {
			line.Error = newText("%v", u.Err)
		}
		for _, c := range u.Credentials {
			line.Credentials = append(line.Credentials, credentialLine{c.Mechanism.String(), c.Iterations})
		}
		d.Users = append(d.Users, line)
	}
	return d, exitOfFirst(failed)
}

func userList() *cli.Command {
	return command{
		name: "list", usage: "list users with their mechanisms", arguments: "[USER...]", minArgs: 0, maxArgs: -1, watchable: true,
		help: `Lists all users with SCRAM credentials, or the given ones. Passwords and their hashes cannot be retrieved. Users of other SASL mechanisms are in the brokers' config files and are not listed.

Fields: users (user, credentials (mechanism, iterations), error).`,
		run: func(c *call) (document, error) {
			names := slices.Compact(slices.Sorted(slices.Values(c.Args().Slice())))
			found, err := c.cluster.Users(c.ctx, names...)
			if err != nil {
				return nil, err
			}
			for _, name := range names {
				if !slices.ContainsFunc(found, func(u admin.ScramDescription) bool { return u.User == name }) {
					return nil, &cluster.NotFoundError{Kind: "user", Name: name}
				}
			}
			return usersOf(found)
		},
	}.build()
}

func mechanismFlag(usage string) cli.Flag { return many("mechanism", usage) }

func (c *call) mechanisms() ([]admin.ScramMechanism, error) {
	var list []admin.ScramMechanism
	for _, name := range c.values("mechanism") {
		m, known := admin.ParseScramMechanism(strings.ToUpper(name))
		if !known {
			return nil, wrongUsage("--mechanism %s is neither SCRAM-SHA-256 nor SCRAM-SHA-512", name)
		}
		if !slices.Contains(list, m) {
			list = append(list, m)
		}
	}
	return list, nil
}

func userAdd() *cli.Command {
	return command{
		name: "add", usage: "create a SCRAM user or change its password", arguments: "USER", minArgs: 1, maxArgs: 1, alters: true,
		help: `The password is the first line of standard input; at a terminal it is asked for twice and not shown. Only the salted hash is sent to the brokers. With --dry-run no password is asked for.

The password also replaces that of the user's other mechanism, which keeps its iterations, so the old password ends. Open connections stay until they re-authenticate.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas user add alice < password-file
    barnabas user add alice --mechanism SCRAM-SHA-256 --iterations 8192`,
		flags: []cli.Flag{
			mechanismFlag("`NAME` of a SCRAM mechanism (repeatable) (default: SCRAM-SHA-512)"),
			&cli.IntFlag{Name: "iterations", Value: admin.MinScramIterations,
				Usage: fmt.Sprintf("SCRAM iteration count: %d to %d", admin.MinScramIterations, admin.MaxScramIterations)},
		},
		run: func(c *call) (document, error) {
			mechanisms, err := c.mechanisms()
			if err != nil {
				return nil, err
			}
			if mechanisms == nil {
				mechanisms = []admin.ScramMechanism{admin.ScramSHA512}
			}
			iterations := c.Int("iterations")
			if iterations < admin.MinScramIterations || iterations > admin.MaxScramIterations {
				return nil, wrongUsage("--iterations %d is not between %d and %d", iterations, admin.MinScramIterations, admin.MaxScramIterations)
			}
			name := c.Args().First()
			has, err := c.credentials(name)
			if err != nil {
				return nil, err
			}
			var requested, existing []admin.ScramInfo
			for _, m := range mechanisms {
				requested = append(requested, admin.ScramInfo{Mechanism: m, Iterations: int32(iterations)})
			}
			for _, m := range slices.Sorted(maps.Keys(has)) {
				existing = append(existing, admin.ScramInfo{Mechanism: m, Iterations: has[m]})
			}
			if len(existing) > 0 {
				c.showWarnings(warning.ReplacePassword())
			}
			affected := passwords.Affected(requested, existing)
			d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
			if !d.DryRun {
				password := ""
				if password, err = c.password(name); err != nil {
					return nil, err
				}
				err = c.cluster.AlterUser(c.ctx, name, passwords.Set(affected, password), nil)
			}
			for _, info := range affected {
				one := change{Kind: "user", Name: name, Action: "add", What: info.Mechanism.String(), To: iterationsText(int(info.Iterations))}
				if before, there := has[info.Mechanism]; there {
					one.Action, one.From = "replace", iterationsText(int(before))
				}
				_ = d.result(one, err)
			}
			return d, exitOfFirst([]error{err})
		},
	}.build()
}

func iterationsText(n int) *string { return newText("%d iterations", n) }

// credentials returns a user's SCRAM mechanisms with their iterations.
func (c *call) credentials(name string) (map[admin.ScramMechanism]int32, error) {
	found, err := c.cluster.Users(c.ctx, name)
	has := map[admin.ScramMechanism]int32{}
	for _, u := range found {
		err = errors.Join(err, u.Err)
		for _, one := range u.Credentials {
			has[one.Mechanism] = one.Iterations
		}
	}
	return has, err
}

// password reads the first line of standard input, or prompts twice at a terminal.
func (c *call) password(user string) (string, error) {
	terminal, isFile := c.App.Reader.(*os.File)
	if !isFile || !isTerminal(terminal) {
		return oneLine(textfile.Password.Lines(c.App.Reader))
	}
	read := func(prompt string) (string, error) {
		typed, err := c.promptPassword(terminal, prompt)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", err
		}
		return oneLine(textfile.Password.Lines(bytes.NewReader(typed)))
	}
	first, err := read("Password for " + strconv.Quote(user) + ": ")
	if err != nil {
		return "", err
	}
	again, err := read("Repeat the password: ")
	if err == nil && again != first {
		err = errors.New("the passwords do not match; nothing was changed")
	}
	return first, err
}

// oneLine returns the first line, which must not be empty. It needs no line break.
func oneLine(in *textfile.Lines) (string, error) {
	data, err := in.Next()
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	line := strings.TrimRight(strings.TrimPrefix(string(data), "\ufeff"), "\r")
	if line == "" {
		return "", errors.New("there is no password on standard input")
	}
	if !utf8.ValidString(line) || strings.ContainsRune(line, 0) { // SCRAM clients hash UTF-8
		return "", errors.New("the password is not UTF-8 text; save its file as UTF-8")
	}
	return line, nil
}

func userRemove() *cli.Command {
	return command{
		name: "remove", usage: "remove a user's SCRAM credentials", arguments: "USER", minArgs: 1, maxArgs: 1, alters: true, risky: true,
		help: `Removes all of a user's credentials, or those of the given mechanisms. Open connections stay until they re-authenticate. The user's ACLs and quotas are kept. At a terminal the name must be typed to confirm; otherwise --yes is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		flags: []cli.Flag{mechanismFlag("only the mechanism `NAME` (repeatable)")},
		run: func(c *call) (document, error) {
			name := c.Args().First()
			mechanisms, err := c.mechanisms()
			if err != nil {
				return nil, err
			}
			c.showWarnings(warning.RemoveCredential())
			if err := c.confirm("removing the credentials of "+name, name); err != nil {
				return nil, err
			}
			has, err := c.credentials(name)
			if err != nil {
				return nil, err
			}
			if mechanisms == nil {
				mechanisms = slices.DeleteFunc(admin.ScramMechanisms(), func(m admin.ScramMechanism) bool { return has[m] == 0 })
			}
			if len(mechanisms) == 0 {
				return nil, &cluster.NotFoundError{Kind: "user", Name: name}
			}
			for _, m := range mechanisms {
				if has[m] == 0 {
					return nil, &cluster.NotFoundError{Kind: m.String() + " credential of", Name: name}
				}
			}
			d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
			if !d.DryRun {
				err = c.cluster.AlterUser(c.ctx, name, nil, mechanisms)
			}
			for _, m := range mechanisms {
				_ = d.result(change{Kind: "user", Name: name, Action: "remove", What: m.String(), From: iterationsText(int(has[m]))}, err)
			}
			return d, exitOfFirst([]error{err})
		},
	}.build()
}
