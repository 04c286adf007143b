package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/base/logging"
	"barnabas/tools/input/units"
	"barnabas/tools/kafka"
)

// kafka-server-start, zookeeper-server-start and kafka-run-class.

// serverKind is the broker or ZooKeeper, as Kafka's scripts know them.
type serverKind struct {
	command string // of this program
	script  string // the scripts are SCRIPT-server-start.sh and SCRIPT-server-stop.sh
	name    string // the default of -name
	usage   string
}

var (
	brokerKind    = serverKind{"broker", "kafka", "kafkaServer", "server.properties [--override property=value]*"}
	zooKeeperKind = serverKind{"zookeeper", "zookeeper", "zookeeper", "zookeeper.properties"}
)

// launch holds the options that kafka-run-class.sh takes before the class.
type launch struct {
	daemon bool
	wait   time.Duration // how long to wait for the start of a daemon; 0: not at all
	name   string        // of the files NAME.out and NAME.pid in the log directory
	jvm    []string      // options that Kafka's script would pass to the JVM
}

// parse takes the leading options, and returns the other arguments.
func (l *launch) parse(args []string) []string {
	for ; len(args) > 0; args = args[1:] {
		switch arg := args[0]; {
		case arg == "-daemon":
			l.daemon = true
		case arg == "-name" && len(args) > 1:
			l.name, args = args[1], args[1:]
		case (arg == "-cp" || arg == "-classpath") && len(args) > 1:
			args = args[1:]
		case arg == "-loggc", arg == "-server":
		case strings.HasPrefix(arg, "-D"), strings.HasPrefix(arg, "-X"), strings.HasPrefix(arg, "-javaagent:"):
			l.jvm = append(l.jvm, arg)
		default:
			return args
		}
	}
	return nil
}

// exportJVMOptions appends the JVM's options to KAFKA_OPTS, where servers and tools look for them.
func (l *launch) exportJVMOptions() {
	if len(l.jvm) > 0 {
		_ = os.Setenv("KAFKA_OPTS", strings.Join(append([]string{os.Getenv("KAFKA_OPTS")}, l.jvm...), " ")) // an argument has no NUL
	}
}

// start is kafka-server-start.sh or zookeeper-server-start.sh.
func (k serverKind) start(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	var l launch
	l.parse(strings.Fields(os.Getenv("EXTRA_ARGS")))
	args = l.parse(args)
	if k == brokerKind && len(args) > 1 && args[0] == "-wait" {
		var err error
		l.wait, err = units.Duration(args[1])
		if args = l.parse(args[2:]); err != nil || l.wait <= 0 || !l.daemon {
			logging.PrintError(stderr, "-wait needs -daemon and a time limit, such as -daemon -wait 15m\n")
			return 2
		}
	}
	l.exportJVMOptions()
	return k.run(l, args, stdin, stdout, stderr)
}

// run starts the server with the arguments of its main class.
func (k serverKind) run(l launch, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	usage := fmt.Sprintf("USAGE: %s-server-start.sh [-daemon] %s\n", k.script, k.usage)
	switch {
	case len(args) == 0 || slices.Contains(args, "--help"):
		logging.PrintError(stderr, "%s", usage)
		return 1
	case k == brokerKind && slices.Contains(args, "--version"):
		return kafka.Topics([]string{"--version"}, stdin, stdout, stderr)
	case strings.HasPrefix(args[0], "-"):
		logging.PrintError(stderr, "Unknown option %.100s before the config file\n%s", args[0], usage)
		return 2
	}
	l.name = cmp.Or(l.name, k.name)
	return l.run(slices.Concat([]string{k.command, "--config"}, args), stdout, stderr)
}

// run replaces this process by `barnabas ARGS`, or starts that in the background. However a server
// was started, ps shows it in this form, by which the stop commands find it.
func (l launch) run(args []string, stdout, stderr io.Writer) int {
	self, err := os.Executable()
	if err == nil {
		argv := append([]string{self}, args...)
		if !strings.HasPrefix(filepath.Base(self), "barnabas") {
			argv[0] = "barnabas"
		}
		if l.daemon {
			err = l.background(self, argv, stdout)
		} else {
			err = syscall.Exec(self, argv, os.Environ())
		}
	}
	if err != nil {
		logging.PrintError(stderr, errorPrefix+"%v\n", err)
		return 1
	}
	return 0
}

// background appends the output to NAME.out and the process id to NAME.pid: several servers may
// have one name, and the last lines of a crashed one are needed after the next start.
func (l launch) background(self string, argv []string, stdout io.Writer) error {
	out, err := appendTo(l.name + ".out")
	if err != nil {
		return err
	}
	defer out.Close()
	pids, err := appendTo(l.name + ".pid")
	if err != nil {
		return err
	}
	signal.Ignore(syscall.SIGHUP) // inherited, as under nohup
	cmd := &exec.Cmd{Path: self, Args: argv, Stdout: out, Stderr: out, Env: append(os.Environ(), "LOG_DIR="+logging.DaemonDir())}
	record := func() error {
		_, err := fmt.Fprintln(pids, cmd.Process.Pid)
		return err
	}
	if l.wait > 0 {
		err = awaitStart(cmd, out, l.wait, stdout, record)
	} else if err = cmd.Start(); err == nil {
		err = record()
	}
	return errors.Join(err, pids.Close())
}

func appendTo(name string) (f *os.File, err error) {
	dir := logging.DaemonDir()
	if err = os.MkdirAll(dir, 0o777); err == nil {
		f, err = os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; set LOG_DIR to a writable directory", err)
	}
	return f, nil
}

// runClass is kafka-run-class.sh; byName has the tools.
func runClass(byName map[string]kafkaCommand) kafkaCommand {
	return func(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
		var l launch
		if args = l.parse(args); len(args) == 0 || args[0] == "--help" {
			fmt.Fprintln(stdout, "USAGE: kafka-run-class.sh [-daemon] [-name servicename] [-loggc] classname [opts]")
			return 1
		}
		l.exportJVMOptions()
		name := kafka.CommandOfClass(args[0])
		switch {
		case name == "kafka-server-start":
			return brokerKind.run(l, args[1:], stdin, stdout, stderr)
		case name == "zookeeper-server-start":
			return zooKeeperKind.run(l, args[1:], stdin, stdout, stderr)
		case byName[name] == nil:
			fmt.Fprintf(stderr, "Error: Could not find or load main class %.200s\n", args[0])
			if like := kafka.ClassLike(args[0]); like != "" {
				fmt.Fprintf(stderr, "Did you mean %s?\n", like)
			}
			return 1
		case l.daemon:
			l.name = cmp.Or(l.name, name)
			return l.run(append([]string{name}, args[1:]...), stdout, stderr)
		}
		return byName[name](args[1:], stdin, stdout, stderr)
	}
}
