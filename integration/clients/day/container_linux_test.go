package day

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

const (
	// gracePeriod is Docker's default time between SIGTERM and SIGKILL. The compose file asks for
	// more, but most users' files do not.
	gracePeriod = 10 * time.Second
	// longGracePeriod is the compose file's.
	longGracePeriod = time.Minute
)

// machine is the host of a day's containers.
type machine struct {
	t          *testing.T
	disk, logs string
	bootID     []byte
	containers []*container
}

func newMachine(t *testing.T) *machine {
	if noNamespace != nil {
		lane.Unsupported(t, "containers need the right to make namespaces: %v", noNamespace)
	}
	// On a shared disk, health would rightly report that other tests are filling it.
	m := &machine{t: t, disk: lane.NewDisk(t, 8<<30).Dir, logs: t.TempDir()}
	if *logsFlag != "" {
		m.logs = filepath.Join(*logsFlag, t.Name())
		require.NoError(t, os.MkdirAll(m.logs, 0o755))
	}
	m.boot()
	return m
}

// boot changes the boot id that containers see from their next start on.
func (m *machine) boot() {
	var err error
	m.bootID, err = os.ReadFile("/proc/sys/kernel/random/uuid")
	require.NoError(m.t, err)
}

func (m *machine) newVolume() string {
	dir, err := os.MkdirTemp(m.disk, "volume")
	require.NoError(m.t, err)
	return dir
}

// snapshot returns a new volume with the same content.
func (m *machine) snapshot(volume string) string {
	dir := m.newVolume()
	out, err := exec.Command("cp", "-a", volume+"/.", dir).CombinedOutput()
	require.NoError(m.t, err, "%s", out)
	return dir
}

// container is a process that is pid 1 in its namespace, so its children die with it. Each start
// gives it a new /dev/shm and host name. It is restarted if it exits, as with `unless-stopped`.
type container struct {
	*machine
	name    string
	image   image
	env     map[string]string
	volume  string // mounted at volumePath
	scratch string // for generated files
	log     *os.File
	gone    chan struct{} // closed when the process has ended and will not be restarted

	mu      sync.Mutex
	process *os.Process
	wanted  bool
	exits   []error // the unexpected exits
}

const volumePath = "/var/lib/barnabas"

// enter runs in the new namespaces. Its arguments are the scratch folder, volume and command. The
// containers are mostly idle; their priority keeps other tests from using up the grace period.
const enter = `mount -n -t proc proc /proc
mount -n --bind "$1/boot_id" /proc/sys/kernel/random/boot_id
mount -n --bind "$1/hosts" /etc/hosts
echo "$HOSTNAME" >/proc/sys/kernel/hostname
mount -n -t tmpfs -o size=64m shm /dev/shm
mount -n -t tmpfs lib /var/lib
mount -n --bind -o X-mount.mkdir "$2" ` + volumePath + `
shift 2
exec nice -n -5 "$@"`

func inNamespaces(cmd *exec.Cmd) *exec.Cmd {
	// Linux can schedule each session as a group, as it does a container.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS, Unshareflags: syscall.CLONE_NEWNS}
	lane.Bind(cmd)
	return cmd
}

// create makes a container with an empty volume. It does not start it.
func (m *machine) create(name string, im image, env map[string]string) *container {
	log, err := os.Create(filepath.Join(m.logs, name+".log"))
	require.NoError(m.t, err)
	c := &container{machine: m, name: name, image: im, env: env, volume: m.newVolume(), scratch: m.t.TempDir(), log: log, gone: make(chan struct{})}
	close(c.gone)
	m.containers = append(m.containers, c)
	m.t.Cleanup(func() {
		kill(c)
		_ = log.Close()
		if text, _ := os.ReadFile(log.Name()); m.t.Failed() {
			m.t.Logf("end of the log of %s:\n%s", name, text[max(0, len(text)-4000):])
		}
	})
	return c
}

// write makes a file in the scratch folder, and returns its path.
func (c *container) write(name, text string) string {
	path := filepath.Join(c.scratch, name)
	require.NoError(c.t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

func start(containers ...*container) {
	for _, c := range containers {
		host := strings.ToLower(rand.Text()[:12])
		c.write("hosts", "127.0.0.1 localhost "+host+"\n")
		c.write("boot_id", string(c.bootID))
		args := append([]string{"-ec", enter, "sh", c.scratch, c.volume}, c.image(c)...)
		env := []string{"PATH=" + os.Getenv("PATH"), "HOSTNAME=" + host}
		for name, value := range c.env {
			env = append(env, name+"="+value)
		}
		c.wanted, c.gone = true, make(chan struct{})
		go c.supervise(args, env)
	}
}

func (c *container) supervise(args, env []string) {
	defer close(c.gone)
	c.mu.Lock()
	defer c.mu.Unlock()
	for pause := 100 * time.Millisecond; c.wanted; pause = min(2*pause, gracePeriod) {
		cmd := inNamespaces(exec.Command("sh", args...))
		cmd.Env, cmd.Stdout, cmd.Stderr = env, c.log, c.log
		err := cmd.Start()
		if c.process = cmd.Process; err == nil {
			c.unlocked(func() { err = cmd.Wait() })
		}
		if c.wanted {
			c.exits = append(c.exits, fmt.Errorf("%s exited by itself (%v)", c.name, err))
			c.unlocked(func() { time.Sleep(pause) })
		}
	}
}

func (c *container) unlocked(wait func()) {
	c.mu.Unlock()
	defer c.mu.Lock()
	wait()
}

// signal sends a signal. After SIGTERM or SIGKILL the container is not restarted.
func (c *container) signal(s syscall.Signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wanted = c.wanted && s != syscall.SIGTERM && s != syscall.SIGKILL
	if c.process != nil {
		_ = c.process.Signal(s) // it may have ended
	}
}

// takeExits returns the unexpected exits since the last call.
func (m *machine) takeExits() (exits []error) {
	for _, c := range m.containers {
		c.mu.Lock()
		exits, c.exits = append(exits, c.exits...), nil
		c.mu.Unlock()
	}
	return exits
}

func (c *container) forgetExits() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exits = nil
}

// stop is `docker stop` for all the containers at once.
func stop(containers ...*container) { stopWithin(gracePeriod, containers...) }

func stopWithin(grace time.Duration, containers ...*container) {
	var stopping sync.WaitGroup
	for _, c := range containers {
		c.signal(syscall.SIGTERM)
		stopping.Go(func() {
			select {
			case <-c.gone:
			case <-time.After(grace):
				c.t.Logf("%s is killed, %s after SIGTERM", c.name, grace)
				kill(c)
			}
		})
	}
	stopping.Wait()
}

// kill is `docker kill` for all the containers at once.
func kill(containers ...*container) {
	for _, c := range containers {
		c.signal(syscall.SIGKILL)
	}
	for _, c := range containers {
		<-c.gone
	}
}
