package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/app/faultcontrol"
	"barnabas/app/faults"
	"barnabas/tools/input/quickstartfile"
	"barnabas/tools/input/spelling"
	"barnabas/tools/input/units/unitflags"
	"barnabas/tools/native"
)

// faultCommands change the cluster of a running quickstart.
func faultCommands() []*cli.Command {
	moveTo := func() cli.Flag {
		return &cli.IntFlag{Name: "move-to", DefaultText: "it stays", Usage: "first move it to the broker with this `ID`"}
	}
	return []*cli.Command{
		faultCommand(faultcontrol.AddFault, "API", "delay or fail the requests of an API such as Produce, and print the fault's id",
			&cli.StringFlag{Name: "topic", Usage: "only requests for the topic with this `NAME`"},
			&cli.IntFlag{Name: "broker", DefaultText: "all", Usage: "only requests to the broker with this `ID`"},
			&cli.IntFlag{Name: "count", DefaultText: "until the faults are cleared", Usage: "only the next `N` requests"},
			&cli.DurationFlag{Name: "delay", Usage: "hold each request for this `DURATION`"},
			&cli.StringFlag{Name: "error", Usage: "respond with this error `CODE`, such as NOT_ENOUGH_REPLICAS, and do not apply the request"},
			&cli.BoolFlag{Name: "lose-response", Usage: "apply the request, and close the connection instead of responding"}),
		faultCommand(faultcontrol.FaultHits, "ID", "print how many requests a fault has hit"),
		faultCommand(faultcontrol.ClearFaults, "", "remove all faults of requests"),
		faultCommand(faultcontrol.StopBroker, "ID", "shut a broker down as SIGTERM does"),
		faultCommand(faultcontrol.CrashBroker, "ID", "end a broker as SIGKILL does"),
		faultCommand(faultcontrol.RestartBroker, "ID", "start a broker again, with its address and data"),
		faultCommand(faultcontrol.AddBroker, "", "start one more broker, and print its id",
			&cli.IntFlag{Name: "port", DefaultText: "the next one", Usage: "`PORT` of the broker; 0 picks a free one"}),
		faultCommand(faultcontrol.Leader, "TOPIC:PARTITION", "print the id of a partition's leader, or -1", moveTo()),
		faultCommand(faultcontrol.Coordinator, "GROUP", "print the id of a group's coordinator, or -1", moveTo()),
	}
}

// otherVerbs are the verbs that users try for a subcommand, and that no spelling check finds.
var otherVerbs = map[string]string{"start": faultcontrol.RestartBroker, "kill": faultcontrol.CrashBroker}

// unknownSubcommand is the error for an argument of the quickstart. It is not a usage error, since
// releases exit with 1 here.
func unknownSubcommand(word string) error {
	var names []string
	for _, c := range faultCommands() {
		names = append(names, c.Name)
	}
	verb, _, _ := strings.Cut(word, "-")
	meant := otherVerbs[verb]
	if like := spelling.Closest(word, names); meant == "" && like != nil {
		meant = like[0]
	}
	if meant != "" {
		meant = " (did you mean " + meant + "?)"
	}
	return fmt.Errorf("unexpected argument %.100q%s; the subcommands of quickstart are %s", word, meant, strings.Join(names, ", "))
}

func faultCommand(name, argument, usage string, flags ...cli.Flag) *cli.Command {
	control := &cli.StringFlag{Name: "control", EnvVars: []string{"BARNABAS_CONTROL"}, Usage: "the control `ADDRESS` of a quickstart with --faults"}
	flags = append(flags, control)
	if faultcontrol.ChangesBrokers(name) {
		flags = append(flags, &cli.StringFlag{Name: "data", DefaultText: "barnabas-data, or else the quickstart at " + quickstartfile.DefaultServer,
			Usage: "data `DIR` of the running quickstart"})
	}
	return &cli.Command{
		Name: name, ArgsUsage: argument, Usage: usage, Flags: unitflags.WithUnits(flags),
		HideHelpCommand: true, OnUsageError: native.Refuse,
		Action: func(c *cli.Context) error {
			req, err := faultRequest(c)
			if err != nil || c.NArg() != len(strings.Fields(argument)) {
				return native.Refuse(c, fmt.Errorf("expected %s", cmp.Or(argument, "no arguments")), true)
			}
			address, err := controlAddress(c)
			if err != nil {
				return err
			}
			result, err := faultcontrol.Send(address, req)
			if result.Number != nil {
				fmt.Fprintln(c.App.Writer, *result.Number)
			}
			if result.Note != "" {
				fmt.Fprintln(c.App.ErrWriter, result.Note)
			}
			return err
		},
	}
}

// givenAt returns the context in which a flag is given, before or after the subcommand, or nil.
func givenAt(c *cli.Context, flag string) *cli.Context {
	for _, level := range c.Lineage() {
		if level.Command != nil && level.IsSet(flag) {
			return level
		}
	}
	return nil
}

// controlAddress finds the quickstart of a subcommand. The command line takes precedence over the
// environment, and both over the default.
func controlAddress(c *cli.Context) (string, error) {
	control := c.String("control")
	data := quickstartfile.DefaultData
	given := givenAt(c, "data")
	switch {
	case given == nil && c.IsSet("control"):
		return control, nil
	case given != nil && control != os.Getenv("BARNABAS_CONTROL"):
		return "", native.Refuse(c, errors.New("use --data or --control, not both"), true)
	case given != nil:
		data = given.String("data")
	}
	running, found := quickstartfile.In(data)
	// Beside a data directory of its own, a command is not meant for the quickstart of another one.
	if _, err := os.Stat(data); err != nil && given == nil {
		running, found = quickstartfile.AtDefaultServer()
	}
	switch {
	case !found:
		return "", fmt.Errorf("no quickstart of this user is running in %s; give its directory with --data, "+
			"or the address that 'barnabas quickstart --temporary --faults' prints with --control or BARNABAS_CONTROL", data)
	case running.Control == "":
		return "", errors.New("this temporary quickstart takes no commands; start it with --faults")
	}
	return running.Control, nil
}

func faultRequest(c *cli.Context) (req faultcontrol.Request, err error) {
	argument := c.Args().First()
	switch req.Action = c.Command.Name; req.Action {
	case faultcontrol.AddFault:
		req.Rule = faults.Rule{API: argument, Topic: c.String("topic"), Broker: c.Int("broker"), Count: c.Int("count"),
			Delay: c.Duration("delay"), Error: c.String("error"), LoseResponse: c.Bool("lose-response")}
	case faultcontrol.ClearFaults:
	case faultcontrol.AddBroker:
		if given := givenAt(c, "port"); given != nil {
			req.Port = new(given.Int("port"))
		}
	case faultcontrol.Leader:
		req.Name, argument, _ = strings.Cut(argument, ":")
		req.Partition, err = strconv.Atoi(argument)
	case faultcontrol.Coordinator:
		req.Name = argument
	default:
		req.ID, err = strconv.Atoi(argument)
	}
	if c.IsSet("move-to") {
		req.MoveTo = new(c.Int("move-to"))
	}
	return req, err
}
