// Package container does the I/O of an image's entry point: it shows the container to package
// environment, prepares the data directories and ZooKeeper, and serves the health check.
package container

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/sirupsen/logrus"

	"barnabas/app/environment"
	"barnabas/config/textfile"
)

// Host returns the variables, files and shell of this process.
func Host() environment.Host {
	h := environment.Host{Vars: map[string]string{}, Files: os.DirFS("/"), Text: textfile.Read, Properties: textfile.ReadProperties, Run: output}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		h.Vars[name] = value
	}
	h.Name, _ = os.Hostname()
	h.Address = address()
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // Linux only
	h.Mounts = string(mounts)
	return h
}

// address returns the first IPv4 address that other containers can reach.
func address() string {
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok && network.IP.To4() != nil && network.IP.IsGlobalUnicast() {
			return network.IP.String()
		}
	}
	return "localhost"
}

func bash(stdout io.Writer, args ...string) error {
	cmd := exec.Command("bash", args...)
	cmd.Stdout, cmd.Stderr = stdout, os.Stderr
	err := cmd.Run()
	if errors.Is(err, exec.ErrNotFound) {
		err = errors.New("this image has no bash; use the compatible image")
	}
	return err
}

func output(command string) (string, error) {
	var out strings.Builder
	err := bash(&out, "-c", command)
	return out.String(), err
}

// RunInitScript runs wurstmeister's CUSTOM_INIT_SCRIPT. It does not wait for background jobs.
func RunInitScript(command string) error {
	if command == "" {
		return nil
	}
	if err := bash(os.Stdout, "-c", command); err != nil {
		return fmt.Errorf("CUSTOM_INIT_SCRIPT failed: %w", err)
	}
	return nil
}

// RunSetupScripts runs Bitnami's scripts, and records that on the volume.
func RunSetupScripts(paths []string) error {
	for _, path := range paths {
		if err := bash(os.Stdout, "-ec", `if [ -x "$0" ]; then "$0"; else . "$0"; fi`, path); err != nil {
			return fmt.Errorf("%s failed: %w", path, err)
		}
	}
	if len(paths) == 0 {
		return nil
	}
	return os.WriteFile(environment.SetupDone, nil, 0o644)
}

// WriteToolFiles writes the files that the user has not mounted. The broker does not need them, so
// a read-only or missing directory is no error.
func WriteToolFiles(files map[string]string, log *logrus.Entry) {
	for path, text := range files {
		if old, err := os.ReadFile(path); err == nil && !strings.Contains(string(old), environment.GeneratedFile) {
			continue
		}
		if err := os.WriteFile(path, []byte(text), 0o640); err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Infof("A config for the tools in this container is not written: %v", err)
		}
	}
}

// owner returns the owner of the data in dir, or of the nearest directory that exists.
func owner(dir string) (uid, gid int) {
	for path := filepath.Join(dir, "meta.properties"); ; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil {
			stat := info.Sys().(*syscall.Stat_t)
			return int(stat.Uid), int(stat.Gid)
		} else if path == filepath.Dir(path) {
			return 0, 0
		}
	}
}

// TakeOver makes a process that runs as root the owner of its data, so that no file changes owner
// and the previous image can have the volume back. It then checks that the data is writable.
func TakeOver(dirs []string, log *logrus.Entry) error {
	if len(dirs) == 0 {
		return nil
	}
	if uid, gid := owner(dirs[0]); os.Geteuid() == 0 && uid != 0 && os.Getenv("BARNABAS_KEEP_ROOT") != "true" {
		groups, _ := os.Getgroups()
		if err := errors.Join(syscall.Setgroups(append(groups, uid)), syscall.Setgid(gid), syscall.Setuid(uid)); err != nil {
			return fmt.Errorf("cannot become user %d:%d, the owner of %s: %w; run the container as that user", uid, gid, dirs[0], err)
		}
		log.Infof("Running as user %d:%d, the owner of %s", uid, gid, dirs[0])
	}
	for _, dir := range dirs {
		if err := checkWritable(dir); err != nil {
			return err
		}
	}
	return nil
}

// checkWritable reports only wrong permissions. Other faults take one log directory offline, which
// the broker handles.
func checkWritable(dir string) error {
	const readWrite = 6
	refused := dir
	err := os.MkdirAll(dir, 0o750)
	if err == nil {
		err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if refused = path; err != nil {
				return err
			}
			if entry.Name() == "lost+found" {
				return fs.SkipDir
			}
			if entry.Name() == "myid" || entry.Type()&fs.ModeSymlink != 0 {
				return nil
			}
			return syscall.Access(path, readWrite)
		})
	}
	if !errors.Is(err, fs.ErrPermission) {
		return nil
	}
	uid, gid := owner(refused)
	return fmt.Errorf("user %[1]d:%[2]d cannot write %[3]s, which belongs to %[4]d:%[5]d; "+
		"run the container as user %[4]d:%[5]d, or run chown -R %[1]d:%[2]d %[6]s",
		os.Geteuid(), os.Getegid(), refused, uid, gid, dir)
}

// UseJAAS writes a JAAS file that only this user can read, and names it in KAFKA_OPTS. The caller
// removes it by the returned function.
func UseJAAS(text string) (remove func(), err error) {
	if text == "" {
		return func() {}, nil
	}
	f, err := os.CreateTemp("/dev/shm", "barnabas-jaas-") // in memory, and writable under a read-only root
	if err != nil {
		if f, err = os.CreateTemp("", "barnabas-jaas-"); err != nil {
			return nil, fmt.Errorf("cannot write the JAAS file: %w", err)
		}
	}
	_, err = f.WriteString(text)
	err = errors.Join(err, f.Close(), os.Setenv("KAFKA_OPTS", os.Getenv("KAFKA_OPTS")+" -Djava.security.auth.login.config="+f.Name()))
	return func() { _ = os.Remove(f.Name()) }, err
}
