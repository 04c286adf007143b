package security

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/passwords"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/zkstate/admin"
)

// A SCRAM password is read from standard input or a prompt. It is never an argument, which other
// users could see and the shell's history would keep.

// UserCommand is `barnabas user`.
func UserCommand() *cli.Command {
	c := command.Parent("user", "list, add and remove SCRAM users", userList(), userAdd(), userRemove())
	return command.Like(c, kafkaConfigsForUsers)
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

func (d *usersDocument) Show(w io.Writer) {
	rows := [][]string{{"USER", "MECHANISM", "ITERATIONS"}}
	for _, u := range d.Users {
		if u.Error != nil {
			rows = append(rows, []string{u.User, "unknown: " + *u.Error, "-"})
		}
		for _, c := range u.Credentials {
			rows = append(rows, []string{u.User, c.Mechanism, strconv.Itoa(int(c.Iterations))})
		}
	}
	output.Columns(w, rows)
}

func usersOf(found []admin.ScramDescription) (*usersDocument, error) {
	d := &usersDocument{documents.Version, []userLine{}}
	var failed []error
	for _, u := range found {
		line := userLine{User: u.User, Credentials: []credentialLine{}}
		failed = append(failed, u.Err)
		if u.Err != nil {
			line.Error = output.Textf("%v", u.Err)
		}
		for _, c := range u.Credentials {
			line.Credentials = append(line.Credentials, credentialLine{c.Mechanism.String(), c.Iterations})
		}
		d.Users = append(d.Users, line)
	}
	return d, command.ExitOfFirst(failed)
}

func userList() *cli.Command {
	return command.Spec{
		Name: "list", Usage: "list users with their mechanisms", Arguments: "[USER...]", MinArgs: 0, MaxArgs: -1, Watchable: true,
		Help: `Lists all users with SCRAM credentials, or the given ones. Passwords and their hashes cannot be retrieved. Users of other SASL mechanisms are in the brokers' config files and are not listed.

Fields: users (user, credentials (mechanism, iterations), error).`,
		Run: func(c *command.Call) (output.Document, error) {
			names := slices.Compact(slices.Sorted(slices.Values(c.Args().Slice())))
			found, err := c.Cluster.Users(c.Ctx, names...)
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
	}.Build()
}

func mechanismFlag(usage string) cli.Flag { return command.RepeatedFlag("mechanism", usage) }

func mechanisms(c *command.Call) ([]admin.ScramMechanism, error) {
	var list []admin.ScramMechanism
	for _, name := range c.Values("mechanism") {
		m, known := admin.ParseScramMechanism(strings.ToUpper(name))
		if !known {
			return nil, command.UsageErrorf("--mechanism %s is neither SCRAM-SHA-256 nor SCRAM-SHA-512", name)
		}
		if !slices.Contains(list, m) {
			list = append(list, m)
		}
	}
	return list, nil
}

func userAdd() *cli.Command {
	return command.Spec{
		Name: "add", Usage: "create a SCRAM user or change its password", Arguments: "USER", MinArgs: 1, MaxArgs: 1, Alters: true,
		Help: `The password is the first line of standard input; at a terminal it is asked for twice and not shown. Only the salted hash is sent to the brokers. With --dry-run no password is asked for.

The password also replaces that of the user's other mechanism, which keeps its iterations, so the old password ends. Open connections stay until they re-authenticate.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas user add alice < password-file
    barnabas user add alice --mechanism SCRAM-SHA-256 --iterations 8192`,
		Flags: []cli.Flag{
			mechanismFlag("`NAME` of a SCRAM mechanism (repeatable) (default: SCRAM-SHA-512)"),
			&cli.IntFlag{Name: "iterations", Value: admin.MinScramIterations,
				Usage: fmt.Sprintf("SCRAM iteration count: %d to %d", admin.MinScramIterations, admin.MaxScramIterations)},
		},
		Run: func(c *command.Call) (output.Document, error) {
			mechanisms, err := mechanisms(c)
			if err != nil {
				return nil, err
			}
			if mechanisms == nil {
				mechanisms = []admin.ScramMechanism{admin.ScramSHA512}
			}
			iterations := c.Int("iterations")
			if iterations < admin.MinScramIterations || iterations > admin.MaxScramIterations {
				return nil, command.UsageErrorf("--iterations %d is not between %d and %d", iterations, admin.MinScramIterations, admin.MaxScramIterations)
			}
			name := c.Args().First()
			has, err := credentials(c, name)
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
				c.ShowWarnings(warning.ReplacePassword())
			} else {
				c.ShowWarnings(warning.NewName(name))
			}
			affected := passwords.Affected(requested, existing)
			d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
			if !d.DryRun {
				password := ""
				if password, err = c.Password(name); err != nil {
					return nil, err
				}
				err = c.Cluster.AlterUser(c.Ctx, name, passwords.Set(affected, password), nil)
			}
			for _, info := range affected {
				one := command.Change{Kind: "user", Name: name, Action: "add", What: info.Mechanism.String(), To: iterationsText(int(info.Iterations))}
				if before, there := has[info.Mechanism]; there {
					one.Action, one.From = "replace", iterationsText(int(before))
				}
				_ = d.Result(one, err)
			}
			return d, command.ExitOfFirst([]error{err})
		},
	}.Build()
}

func iterationsText(n int) *string { return output.Textf("%d iterations", n) }

// credentials returns a user's SCRAM mechanisms with their iterations.
func credentials(c *command.Call, name string) (map[admin.ScramMechanism]int32, error) {
	found, err := c.Cluster.Users(c.Ctx, name)
	has := map[admin.ScramMechanism]int32{}
	for _, u := range found {
		err = errors.Join(err, u.Err)
		for _, one := range u.Credentials {
			has[one.Mechanism] = one.Iterations
		}
	}
	return has, err
}

func userRemove() *cli.Command {
	return command.Spec{
		Name: "remove", Usage: "remove a user's SCRAM credentials", Arguments: "USER", MinArgs: 1, MaxArgs: 1, Alters: true, Risky: true,
		Help: `Removes all of a user's credentials, or those of the given mechanisms. The brokers close the connections that logged in with a removed credential, unless the brokers log in to each other with it. The user's ACLs and quotas are kept. At a terminal the name must be typed to confirm; otherwise --yes is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		Flags: []cli.Flag{mechanismFlag("only the mechanism `NAME` (repeatable)")},
		Run: func(c *command.Call) (output.Document, error) {
			name := c.Args().First()
			mechanisms, err := mechanisms(c)
			if err != nil {
				return nil, err
			}
			c.ShowWarnings(warning.RemoveCredential())
			if err := c.Confirm("removing the credentials of "+name, name); err != nil {
				return nil, err
			}
			has, err := credentials(c, name)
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
			d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
			if !d.DryRun {
				err = c.Cluster.AlterUser(c.Ctx, name, nil, mechanisms)
			}
			for _, m := range mechanisms {
				_ = d.Result(command.Change{Kind: "user", Name: name, Action: "remove", What: m.String(), From: iterationsText(int(has[m]))}, err)
			}
			return d, command.ExitOfFirst([]error{err})
		},
	}.Build()
}
