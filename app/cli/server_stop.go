package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"barnabas/config"
	"barnabas/internal/base/logging"
)

// kafka-server-stop and zookeeper-server-stop.

// stopRequest says which servers to stop.
type stopRequest struct {
	name         string // of the pid file
	nodeID, role string // empty: any
}

// parseStop reads the arguments. Kafka's scripts ignore what they do not know, and service units
// pass them the config file. But a mistyped --node-id must not stop every broker.
func (k serverKind) parseStop(args []string) (stopRequest, error) {
	r := stopRequest{name: k.name}
	options := map[string]*string{"name": &r.name}
	if k == brokerKind {
		options["node-id"], options["process-role"] = &r.nodeID, &r.role
	}
	for ; len(args) > 0; args = args[1:] {
		arg := args[0]
		if !strings.HasPrefix(arg, "-") || arg == "-daemon" {
			continue
		}
		option, value, joined := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if options[option] == nil {
			return r, fmt.Errorf("unknown option %.100s", arg)
		}
		if !joined && len(args) > 1 {
			value, args = args[1], args[1:]
		}
		if value == "" {
			return r, fmt.Errorf("%s needs a value", arg)
		}
		*options[option] = value
	}
	if _, err := strconv.ParseUint(cmp.Or(r.nodeID, "0"), 10, 31); err != nil {
		return r, fmt.Errorf("--node-id must be a broker id, not %.100q", r.nodeID)
	}
	return r, nil
}

// stop signals the matching servers that were started with -daemon and this LOG_DIR; if there is
// none, all matching servers of this user, as Kafka's scripts do.
func (k serverKind) stop(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	usage := "USAGE: " + k.script + "-server-stop.sh [-name servicename]"
	if k == brokerKind {
		usage += " [--node-id=ID | --process-role=broker]"
	}
	if slices.Contains(args, "--help") {
		fmt.Fprintln(stderr, usage)
		return 1
	}
	r, err := k.parseStop(args)
	sig, signalErr := stopSignal(cmp.Or(os.Getenv("SIGNAL"), "TERM"))
	if err = cmp.Or(err, signalErr); err != nil {
		fmt.Fprintf(stderr, "Nothing was stopped: %v\n%s\n", err, usage)
		return 2
	}
	if r.nodeID != "" && r.role != "" {
		fmt.Fprintln(stdout, "--node-id takes precedence over --process-role")
	}
	pidFile := filepath.Join(logging.DaemonDir(), r.name+".pid")
	running, err := k.running(pidFile)
	if err != nil {
		fmt.Fprintln(stderr, "barnabas:", err)
		return 1
	}
	chosen := slices.DeleteFunc(slices.Clone(running), func(p serverProcess) bool { return !r.matches(p, stderr) })
	if slices.ContainsFunc(chosen, func(p serverProcess) bool { return p.inPidFile }) {
		chosen = slices.DeleteFunc(chosen, func(p serverProcess) bool { return !p.inPidFile })
	}
	code := 0
	for _, p := range chosen {
		if err := syscall.Kill(p.pid, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			fmt.Fprintf(stderr, "barnabas: cannot signal process %d: %v\n", p.pid, err)
			code = 1
		}
	}
	// A server that keeps running has to stay in the file.
	if !slices.ContainsFunc(running, func(p serverProcess) bool {
		return p.inPidFile && !slices.ContainsFunc(chosen, func(c serverProcess) bool { return c.pid == p.pid })
	}) {
		_ = os.Remove(pidFile)
	}
	if len(chosen) == 0 {
		fmt.Fprintf(stdout, "No %s server to stop\n", k.script)
		return 1
	}
	return code
}

func stopSignal(name string) (syscall.Signal, error) {
	if n, err := strconv.ParseUint(name, 10, 6); err == nil {
		return syscall.Signal(n), nil
	}
	if sig := unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG")); sig != 0 {
		return sig, nil
	}
	return 0, fmt.Errorf("SIGNAL=%.100s is not a signal", name)
}

func (r stopRequest) matches(p serverProcess, stderr io.Writer) bool {
	if r.nodeID == "" {
		return r.role == "" || r.role == "broker" // the only role in ZooKeeper mode
	}
	id, err := p.brokerID()
	if err != nil {
		fmt.Fprintf(stderr, "Process %d is left running: its broker id is unknown: %v\n", p.pid, err)
		return false
	}
	wanted, _ := strconv.Atoi(r.nodeID) // checked by parseStop
	return id == wanted
}

// serverProcess is a running broker or ZooKeeper.
type serverProcess struct {
	pid       int
	args      []string // after the command
	inPidFile bool
}

// running finds this user's servers. An id in the pid file may belong to another program by now, so
// its arguments are checked too.
func (k serverKind) running(pidFile string) ([]serverProcess, error) {
	processes, err := ownProcesses()
	if err != nil {
		return nil, err
	}
	text, _ := os.ReadFile(pidFile) // there may be none
	started := strings.Fields(string(text))
	var servers []serverProcess
	for _, p := range processes {
		p.inPidFile = slices.Contains(started, strconv.Itoa(p.pid))
		for i := 1; i < len(p.args); i++ {
			rest := p.args[i+1:]
			if k == zooKeeperKind && len(rest) > 0 && (rest[0] == "import" || rest[0] == "export") {
				continue
			}
			ours := strings.HasPrefix(filepath.Base(p.args[i-1]), "barnabas") || p.inPidFile && len(rest) > 0 && rest[0] == "--config"
			if p.args[i] == k.command && ours && !slices.ContainsFunc(rest, isBrokerTool) {
				p.args = rest
				servers = append(servers, p)
				break
			}
		}
	}
	return servers, nil
}

// ownProcesses lists this user's processes with all their arguments: by ps, or from /proc in an
// image that has none.
func ownProcesses() (processes []serverProcess, err error) {
	out, err := exec.Command("ps", "-ww", "-U", strconv.Itoa(os.Getuid()), "-o", "pid=", "-o", "args=").Output()
	if err != nil {
		dirs, _ := filepath.Glob("/proc/[0-9]*")
		if dirs == nil {
			return nil, fmt.Errorf("cannot list processes: ps: %w", err)
		}
		for _, dir := range dirs {
			var stat syscall.Stat_t
			if pid, err := strconv.Atoi(filepath.Base(dir)); err == nil && syscall.Stat(dir, &stat) == nil && int(stat.Uid) == os.Getuid() {
				processes = append(processes, serverProcess{pid: pid, args: exactArguments(pid)})
			}
		}
		return processes, nil
	}
	for line := range strings.Lines(string(out)) {
		number, args, _ := strings.Cut(strings.TrimSpace(line), " ")
		pid, err := strconv.Atoi(number)
		if err != nil {
			continue
		}
		p := serverProcess{pid: pid, args: strings.Fields(args)}
		// ps does not show where an argument with spaces ends.
		if exact := exactArguments(pid); slices.Equal(strings.Fields(strings.Join(exact, " ")), p.args) {
			p.args = exact
		}
		processes = append(processes, p)
	}
	return processes, nil
}

// exactArguments is empty on a system without /proc.
func exactArguments(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// resolve makes a path independent of the process's working directory, where /proc tells it.
func (p serverProcess) resolve(path string) string {
	dir, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", p.pid))
	if err != nil || path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// brokerID reads a broker's id from its config and overrides, or a generated one from
// meta.properties.
func (p serverProcess) brokerID() (int, error) {
	keys, err := p.brokerConfig()
	if err != nil {
		return 0, err
	}
	id := strings.TrimSpace(cmp.Or(keys["broker.id"], keys["node.id"], "-1"))
	if id != "-1" {
		return strconv.Atoi(id)
	}
	for _, dir := range config.SplitList(cmp.Or(keys["log.dirs"], keys["log.dir"], "/tmp/kafka-logs")) {
		if meta, err := config.ReadProperties(filepath.Join(p.resolve(dir), "meta.properties")); err == nil {
			return strconv.Atoi(strings.TrimSpace(meta["broker.id"]))
		}
	}
	return 0, errors.New("broker.id is not set, and no log directory has a meta.properties")
}

func (p serverProcess) brokerConfig() (map[string]string, error) {
	var path string
	var overrides []string
	for args := p.args; len(args) > 0; args = args[1:] {
		option, value, joined := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
		if !strings.HasPrefix(args[0], "-") {
			option, value = "config", cmp.Or(path, args[0])
		} else if !joined && option != "" && len(args) > 1 {
			value, args = args[1], args[1:]
		}
		switch option {
		case "config":
			path = value
		case "override":
			overrides = append(overrides, value)
		}
	}
	path = p.resolve(path)
	keys := map[string]string{}
	values, err := config.Load(path, overrides)
	if err == nil {
		for _, name := range values.Names() {
			keys[name], _ = values.Lookup(name)
		}
		return keys, nil
	}
	// The file may refer to secrets that only the broker's environment has.
	if ext := strings.ToLower(filepath.Ext(path)); ext == ".yaml" || ext == ".yml" {
		return nil, err
	}
	if keys, err = config.ReadProperties(path); err != nil {
		return nil, err
	}
	for _, o := range overrides {
		name, value, _ := strings.Cut(o, "=")
		keys[name] = value
	}
	return keys, nil
}

// isBrokerTool recognizes the subcommands of "barnabas broker" that are no server.
func isBrokerTool(word string) bool {
	return word == "list" || word == "describe" || word == "drain" || word == "undrain" || word == "ok-to-stop"
}
