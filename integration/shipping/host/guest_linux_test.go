package host

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

const (
	withSystemd    = "/sbin/init"
	withoutSystemd = "/usr/local/sbin/agent"

	// patience bounds each boot and script, on this machine's clock. The guest's clock counts
	// instructions, so the timeouts in the guest hold however busy this machine is.
	patience = 40 * time.Minute

	// These arguments skip what is slow under emulation, and change nothing about disks or processes.
	fastBoot = "mitigations=off norandmaps nowatchdog no_timer_check tsc=reliable init_on_alloc=0 cryptomgr.notests acpi=noirq " +
		"noreplace-smp rodata=off quiet systemd.show_status=0 initcall_blacklist=trace_eval_init,tracer_init_tracefs"

	// prelude begins each script. "await SECONDS COMMAND" repeats a command until it succeeds.
	prelude = `set -euo pipefail
export PATH=$PATH:/opt
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
await() {
	local end=$((SECONDS + $1))
	until eval "$2"; do
		((SECONDS < end)) || { echo "after $1 s still not: $2" >&2; exit 1; }
		sleep 0.5
	done
}
`
)

// guest is a virtual machine with a fresh root disk, and empty disks at /ext4 and /xfs. Its /share
// is a folder of this machine, which gets each write at once.
type guest struct {
	built   string // by .ci/guest
	dir     string
	first   string // process 1
	memory  int    // MiB
	began   time.Time
	scripts int

	qemu   *exec.Cmd
	agent  io.Writer
	exited chan struct{}
}

func newGuest(t *testing.T, first string) *guest {
	built := os.Getenv("BARNABAS_GUEST")
	lane.Need(t, built != "", "the guest that .ci/host builds, in BARNABAS_GUEST")
	g := &guest{built: built, dir: t.TempDir(), first: first, memory: 2560, began: time.Now()}
	require.NoError(t, os.Mkdir(g.share(""), 0o755))
	here(t, "cp", "--sparse=always", built+"/root.img", g.dir)
	here(t, "truncate", "-s", "4G", g.dir+"/ext4.img", g.dir+"/xfs.img")
	here(t, "mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", g.dir+"/ext4.img")
	here(t, "mkfs.xfs", "-q", g.dir+"/xfs.img")
	t.Cleanup(func() {
		g.cutPower()
		if t.Failed() {
			t.Logf("the guest's console:\n%s", lastLines(g.read("../console.log"), 30))
		}
	})
	return g
}

func (g *guest) share(name string) string { return filepath.Join(g.dir, "share", name) }

// read returns a file of /share, or "" while there is none.
func (g *guest) read(name string) string {
	text, _ := os.ReadFile(g.share(name))
	return string(text)
}

// put copies files of this machine to /share.
func (g *guest) put(t *testing.T, files ...string) {
	here(t, "cp", append([]string{"-t", g.share("")}, files...)...)
}

func (g *guest) boot(t *testing.T) {
	t.Helper()
	require.NoError(t, os.RemoveAll(g.share("ready")))
	args := []string{
		"-accel", "tcg", "-icount", "shift=0", "-cpu", "qemu64,+rdrand", "-m", strconv.Itoa(g.memory),
		"-nodefaults", "-nic", "none", "-display", "none", "-no-reboot",
		"-kernel", g.built + "/vmlinux", "-initrd", g.built + "/initrd",
		"-append", "console=ttyS0 panic=-1 first=" + g.first + " " + fastBoot, "-serial", "file:" + g.dir + "/console.log",
		"-virtfs", "local,mount_tag=share,security_model=none,path=" + g.share(""),
		"-device", "virtio-serial", "-chardev", "stdio,id=agent,signal=off", "-device", "virtserialport,chardev=agent",
	}
	for _, disk := range []string{"root", "ext4", "xfs"} {
		args = append(args, "-drive", "format=raw,if=virtio,cache=unsafe,file="+g.dir+"/"+disk+".img")
	}
	qemu := exec.Command("qemu-system-x86_64", args...)
	qemu.Stderr = os.Stderr
	lane.Bind(qemu)
	agent, err := qemu.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, qemu.Start())
	exited := make(chan struct{})
	go func() {
		_ = qemu.Wait() // a power cut ends it with a signal
		close(exited)
	}()
	g.qemu = qemu
	g.agent = agent
	g.exited = exited
	g.await(t, "the boot", func() bool { return g.read("ready") != "" })
	g.note(t, "booted")
}

// cutPower loses the guest's page cache. What the guest has handed to a disk stays, flushed or not.
func (g *guest) cutPower() {
	if g.qemu != nil {
		_ = g.qemu.Process.Kill() // it may have exited
		<-g.exited
	}
}

// reboot lets systemd stop the services in order.
func (g *guest) reboot(t *testing.T) {
	t.Helper()
	g.start(t, "systemctl reboot")
	select {
	case <-g.exited:
	case <-time.After(patience):
		t.Fatal("the guest does not shut down")
	}
	g.boot(t)
}

// await polls a condition on this machine, while the guest runs.
func (g *guest) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.After(patience)
	for !done() {
		select {
		case <-g.exited:
			t.Fatalf("the guest stopped before the end of %s", what)
		case <-deadline:
			t.Fatalf("%v have passed without the end of %s", patience, what)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// start begins a bash script in the guest, and returns its name in /share.
func (g *guest) start(t *testing.T, script string) string {
	t.Helper()
	g.scripts++
	name := fmt.Sprint("script", g.scripts)
	require.NoError(t, os.WriteFile(g.share(name), []byte(prelude+script+"\n"), 0o644))
	_, err := fmt.Fprintln(g.agent, name)
	require.NoError(t, err)
	return name
}

type result struct {
	stdout, stderr string
	code           int
}

func (g *guest) try(t *testing.T, script string) result {
	t.Helper()
	name := g.start(t, script)
	g.await(t, script, func() bool { return strings.HasSuffix(g.read(name+".rc"), "\n") })
	code, err := strconv.Atoi(strings.TrimSpace(g.read(name + ".rc")))
	require.NoError(t, err)
	return result{stdout: g.read(name + ".out"), stderr: g.read(name + ".err"), code: code}
}

// run returns the standard output of a script that must succeed.
func (g *guest) run(t *testing.T, script string) string {
	t.Helper()
	r := g.try(t, script)
	require.Zero(t, r.code, "%s\n%s\n%s", script, lastLines(r.stdout, 40), lastLines(r.stderr, 40))
	return r.stdout
}

// showOnFailure logs the output of a script if t fails.
func (g *guest) showOnFailure(t *testing.T, script string) {
	t.Cleanup(func() {
		if t.Failed() {
			r := g.try(t, "set +e\n"+script)
			t.Log(r.stdout, r.stderr)
		}
	})
}

// note logs progress, since a test takes minutes.
func (g *guest) note(t *testing.T, what string) {
	t.Helper()
	t.Logf("%v: %s", time.Since(g.began).Round(time.Second), what)
}

func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
