package migrate

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"barnabas/config"
)

// Process is the running Kafka broker as /proc shows it. DescribeConfigs hides passwords,
// super.users and the other authorizer configs, so these can only be compared with what the process
// was started with.
type Process struct {
	UID    int
	Java   map[string]string // its system properties
	Agents []string          // the jars of its Java agents

	// Configs are its config file and overrides. If those may not be what it has read at its start,
	// Configs is nil and ConfigsErr says why.
	Configs    map[string]string
	ConfigsErr error

	dir     string // in /proc
	started time.Time
}

// findProcess reads the process that holds the lock of one of the log directories.
func findProcess(logDirs []string) (*Process, error) {
	for _, dir := range logDirs {
		if pid := lockOwner(filepath.Join(dir, ".lock")); pid > 0 {
			return readProcess(fmt.Sprint("/proc/", pid))
		}
	}
	return nil, errors.New("no process that is visible from here holds the lock of the log directories")
}

func lockOwner(path string) int {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock) != nil || lock.Type == unix.F_UNLCK {
		return 0
	}
	return int(lock.Pid)
}

func readProcess(dir string) (*Process, error) {
	var owner unix.Stat_t
	args, argsErr := readList(dir + "/cmdline")
	variables, variablesErr := readList(dir + "/environ")
	started, startErr := jvmStart(dir)
	for _, err := range []error{argsErr, variablesErr, startErr, unix.Stat(dir, &owner)} {
		if err != nil {
			return nil, err
		}
	}
	p := &Process{UID: int(owner.Uid), Java: jvmProperties(args, variables), Agents: agentJars(args), dir: dir, started: started}
	defer setEnvironment(os.Environ())
	setEnvironment(variables) // for the config providers
	p.Configs, p.ConfigsErr = p.readConfigs(args)
	return p, nil
}

func readList(path string) ([]string, error) {
	data, err := os.ReadFile(path)
	return strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00"), err
}

// jvmStart is when the first thread after the initial one started. The process itself may be older:
// a container's script writes the config file, and then replaces itself by the JVM.
func jvmStart(dir string) (time.Time, error) {
	const startField, tick = 19, 10 * time.Millisecond // of the fields after the name; see proc(5)
	threads, err := os.ReadDir(dir + "/task")
	if err != nil {
		return time.Time{}, err
	}
	var starts []int
	for _, thread := range threads {
		stat, _ := os.ReadFile(filepath.Join(dir, "task", thread.Name(), "stat")) // it may have ended
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if thread.Name() != filepath.Base(dir) && len(fields) > startField {
			if ticks, err := strconv.Atoi(fields[startField]); err == nil {
				starts = append(starts, ticks)
			}
		}
	}
	if len(starts) == 0 {
		return time.Time{}, fmt.Errorf("%s is not a JVM", dir)
	}
	boot, err := bootTime()
	return boot.Add(time.Duration(slices.Min(starts)+1) * tick), err // ticks are rounded down
}

// jvmProperties returns the -D options of a JVM's arguments and of the variables that it reads
// itself, with the JVM's precedence.
func jvmProperties(args, variables []string) map[string]string {
	defer setEnvironment(os.Environ())
	of := func(names ...string) map[string]string {
		setEnvironment(slices.DeleteFunc(slices.Clone(variables), func(variable string) bool {
			name, _, _ := strings.Cut(variable, "=")
			return !slices.Contains(names, name)
		}))
		java, _ := config.ReadJava(config.JavaOptions()) // an error is about what Barnabas supports
		return java.System
	}
	properties := of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS")
	for _, arg := range args {
		if definition, ok := strings.CutPrefix(arg, "-D"); ok {
			name, value, _ := strings.Cut(definition, "=")
			properties[name] = value
		}
	}
	maps.Copy(properties, of("_JAVA_OPTIONS"))
	return properties
}

// agentJars returns the names of the agents' jars. Their arguments may hold a password.
func agentJars(options []string) (jars []string) {
	for _, agent := range config.JavaAgents(strings.Join(options, " ")) {
		jar, _, _ := strings.Cut(agent, "=")
		jars = append(jars, filepath.Base(jar))
	}
	return jars
}

// kafkaArguments finds the config file and the overrides, which end Kafka's command line.
func kafkaArguments(args []string) (file string, overrides []string) {
	for len(args) > 1 {
		last := len(args) - 1
		override, joined := strings.CutPrefix(args[last], "--override=")
		switch {
		case joined:
			args = args[:last]
		case args[last-1] == "--override":
			args = args[:last-1]
		default:
			return args[last], overrides
		}
		overrides = slices.Insert(overrides, 0, override)
	}
	return "", overrides
}

// providedFile matches a reference to a config provider that has a path and a key.
var providedFile = regexp.MustCompile(`\$\{[^:}]*:([^:}]+):([^}]*)\}`)

func (p *Process) readConfigs(args []string) (map[string]string, error) {
	file, overrides := kafkaArguments(args)
	raw, err := config.ReadProperties(p.path(file))
	if err != nil {
		return nil, fmt.Errorf("the file on Kafka's command line: %w", err)
	}
	if p.changedSinceStart(file) {
		return nil, fmt.Errorf("%s has changed since Kafka started", file)
	}
	var sources []string
	for _, value := range slices.AppendSeq(slices.Clone(overrides), maps.Values(raw)) {
		for _, m := range providedFile.FindAllStringSubmatch(value, -1) {
			if info, err := os.Stat(p.path(m[1])); err == nil && info.IsDir() {
				sources = append(sources, filepath.Join(m[1], m[2]))
			} else if err == nil {
				sources = append(sources, m[1])
			}
		}
	}
	if at := slices.IndexFunc(sources, func(name string) bool { return !p.hasRead(name) }); at >= 0 {
		return nil, fmt.Errorf("%s has changed since Kafka started, or is another file for Kafka", sources[at])
	}
	set, err := config.Read(p.path(file), overrides)
	if err != nil {
		return nil, err
	}
	return set, nil
}

// listensOn reports whether the process has a listening TCP socket with the port.
func (p *Process) listensOn(port int) bool {
	const local, state, inode, listening = 1, 3, 9, "0A" // the columns of /proc/net/tcp
	sockets := map[string]bool{}
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(p.dir + "/net/" + table) // tcp6 is missing without IPv6
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) > inode && f[state] == listening && strings.HasSuffix(f[local], fmt.Sprintf(":%04X", port)) {
				sockets["socket:["+f[inode]+"]"] = true
			}
		}
	}
	files, _ := filepath.Glob(p.dir + "/fd/*") // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		target, _ := os.Readlink(file) // it may have been closed
		return sockets[target]
	})
}
