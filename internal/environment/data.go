package environment

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"barnabas/textfile"
)

const (
	confluentData    = "/var/lib/kafka/data"
	bitnamiData      = "/bitnami/kafka/data"
	wurstmeisterData = "/kafka" // has a directory kafka-logs-HOSTNAME for each container
	ownData          = "/var/lib/barnabas/logs"
)

var anonymousVolume = regexp.MustCompile(`/[0-9a-f]{64}/_data$`)

// mountDepth is the length of the path of the named volume or bind mount that dir is on, or 0.
func (r *reader) mountDepth(dir string) int {
	deepest, depth := 0, 0
	for line := range strings.Lines(r.Mounts) {
		fields := strings.Fields(line)
		if len(fields) < 5 || !strings.HasPrefix(dir+"/", fields[4]+"/") || len(fields[4]) < deepest {
			continue
		}
		if deepest, depth = len(fields[4]), 0; !anonymousVolume.MatchString(fields[3]) {
			depth = deepest
		}
	}
	return depth
}

// entries lists a directory. One that cannot be read is an error, since it may hold data.
func (r *reader) entries(dir string) (names []string) {
	entries, err := fs.ReadDir(r.Files, dir[1:])
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.fail("cannot look for existing data in %s: %w; run the container as the owner of that directory", dir, err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

var brokerFile = regexp.MustCompile(`^meta\.properties$|-\d+$`)

// logDir chooses the log directory where no config names one: the one with data, if there is one.
func (r *reader) logDir(style, brokerID string) string {
	mine := wurstmeisterData + "/kafka-logs-" + r.Name
	candidates := []string{confluentData, bitnamiData, ownData}
	for _, name := range r.entries(wurstmeisterData) {
		if strings.HasPrefix(name, "kafka-logs-") {
			candidates = append(candidates, path.Join(wurstmeisterData, name))
		}
	}
	used := slices.DeleteFunc(candidates, func(dir string) bool { return !slices.ContainsFunc(r.entries(dir), brokerFile.MatchString) })
	if len(used) == 0 {
		// Each image's directory belongs to its user, which can read the secrets mounted for it.
		usual := cmp.Or(map[string]string{bitnami: bitnamiData, wurstmeister: mine}[style], confluentData)
		return r.emptyDir(usual, confluentData, ownData, bitnamiData, mine)
	}
	matching := slices.DeleteFunc(slices.Clone(used), func(dir string) bool {
		meta, _ := r.Properties(dir + "/meta.properties") // the broker reports a damaged one
		id := strings.TrimSpace(meta["broker.id"])
		return brokerID != "" && brokerID != "-1" && id != "" && id != brokerID
	})
	switch {
	case slices.Contains(matching, mine):
		return mine
	case len(matching) == 1:
		return matching[0]
	case len(matching) == 0:
		r.fail("the data in %s is not of broker %.20s; correct KAFKA_BROKER_ID, or set KAFKA_LOG_DIRS to a new directory", textfile.List(used, ", "), brokerID)
	default:
		r.fail("several directories have a broker's data: %s; set KAFKA_LOG_DIRS to this broker's", textfile.List(matching, ", "))
	}
	return ""
}

// emptyDir returns the directory that is on a mounted volume, or else the first that the image has.
func (r *reader) emptyDir(dirs ...string) string {
	dirs = slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return r.firstFile(dir, path.Dir(dir)) == "" && r.mountDepth(dir) == 0 })
	if len(dirs) == 0 {
		r.fail("none of the images' data directories exists; set KAFKA_LOG_DIRS for a broker, or ZOO_DATA_DIR for ZooKeeper")
		return ""
	}
	return dirs[max(0, slices.IndexFunc(dirs, func(dir string) bool { return r.mountDepth(dir) > 0 }))]
}

// zooKeeperDir chooses dataDir where no variable names it.
func (r *reader) zooKeeperDir() string {
	dirs := []string{"/var/lib/zookeeper/data", "/var/lib/barnabas/zookeeper", "/bitnami/zookeeper/data", "/opt/zookeeper-3.4.13/data", "/data"}
	used := slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool {
		return !slices.ContainsFunc(r.entries(dir), func(name string) bool { return name != "myid" && name != "lost+found" })
	})
	switch len(used) {
	case 0:
		return r.emptyDir(dirs...)
	case 1:
		return used[0] // the server refuses Apache ZooKeeper's files
	}
	r.fail("several directories have data: %s; set ZOO_DATA_DIR to ZooKeeper's", strings.Join(used, ", "))
	return ""
}
