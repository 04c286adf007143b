package environment

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"barnabas/config"
	"barnabas/config/textfile"
)

const (
	confluentData    = "/var/lib/kafka/data"
	bitnamiData      = "/bitnami/kafka/data"
	wurstmeisterData = "/kafka" // has a directory kafka-logs-HOSTNAME for each container
	ubuntuData       = "/var/lib/kafka"
	kafkaData        = "/tmp/kafka-logs" // where a file names none
	ownData          = "/var/lib/barnabas/logs"
)

// anonymousVolume matches what Docker and containerd mount for the image's VOLUME paths.
var anonymousVolume = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`/[0-9a-f]{64}/(_data|volumes/[0-9a-f]{64})$`)
})

// mountDepth is the length of the path of the named volume or bind mount that dir is on, or 0.
func (r *reader) mountDepth(dir string) int {
	deepest, depth := 0, 0
	for line := range strings.Lines(r.Mounts) {
		fields := strings.Fields(line)
		if len(fields) < 5 || !strings.HasPrefix(dir+"/", fields[4]+"/") || len(fields[4]) < deepest {
			continue
		}
		if deepest, depth = len(fields[4]), 0; !anonymousVolume().MatchString(fields[3]) {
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

// logDirs is what an image's rules leave open about the log directories.
type logDirs struct {
	file     string // the mounted server.properties, or ""
	usual    string // the directory, if the image's rules determine it
	unused   string // a variable names these, but the image does not use them
	previous string // the log.dirs of release 519b997, or "" if it looked for the data
}

// takeLogDir removes a variable's log.dir, which the images override with their log.dirs, and
// returns it.
func (r *reader) takeLogDir(set map[string]string, hasFile bool) string {
	dir := set["log.dir"]
	if hasFile || r.origins["log.dir"] == "" || set["log.dirs"] != "" {
		return ""
	}
	delete(set, "log.dir")
	return dir
}

// hasData ignores errors: the broker takes a failed log directory offline.
func (r *reader) hasData(dir string) bool {
	entries, _ := fs.ReadDir(r.Files, strings.TrimPrefix(path.Clean(dir), "/"))
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return brokerFile.MatchString(e.Name()) })
}

func (r *reader) sameDir(a, b string) bool {
	a, b = path.Clean(a), path.Clean(b)
	x, errA := fs.Stat(r.Files, strings.TrimPrefix(a, "/"))
	y, errB := fs.Stat(r.Files, strings.TrimPrefix(b, "/"))
	return a == b || errA == nil && errB == nil && os.SameFile(x, y)
}

// ofBroker drops the directories that belong to another broker.
func (r *reader) ofBroker(dirs []string, brokerID string) []string {
	return slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool {
		meta, _ := r.Properties(dir + "/meta.properties") // the broker reports a damaged one
		id := strings.TrimSpace(meta["broker.id"])
		return brokerID != "" && brokerID != "-1" && id != "" && id != brokerID
	})
}

// usedDirs returns those of the images' directories, and of more, that have a broker's data.
func (r *reader) usedDirs(more ...string) []string {
	candidates := []string{confluentData, bitnamiData, ownData}
	for _, name := range r.entries(wurstmeisterData) {
		if strings.HasPrefix(name, "kafka-logs-") {
			candidates = append(candidates, path.Join(wurstmeisterData, name))
		}
	}
	return slices.DeleteFunc(append(candidates, more...), func(dir string) bool { return !slices.ContainsFunc(r.entries(dir), brokerFile.MatchString) })
}

// chooseLogDirs sets log.dirs unless a config names the directories. It refuses to leave this
// broker's data behind in a directory that the original image or an earlier release has used.
func (r *reader) chooseLogDirs(b *Broker, d logDirs) {
	set := b.Configs
	id, named := cmp.Or(set["broker.id"], set["node.id"]), cmp.Or(set["log.dirs"], set["log.dir"])
	searched := named == "" && d.usual == ""
	if named == "" {
		named = r.imageDir(b.Style, id, d)
		set["log.dirs"] = named
	}
	if named == "" || strings.Contains(named+d.previous, "${") { // a config provider's value is not known yet
		return
	}
	dirs, others := config.SplitList(named), config.SplitList(d.previous)
	isEmpty := !slices.ContainsFunc(dirs, r.hasData)
	if !searched && (d.previous == "" || isEmpty && d.file != "" && r.origins["log.dirs"] == "") {
		others = append(others, r.usedDirs()...)
	}
	others = slices.DeleteFunc(r.ofBroker(others, id), func(other string) bool {
		return !r.hasData(other) || slices.ContainsFunc(dirs, func(dir string) bool { return r.sameDir(dir, other) })
	})
	if len(others) > 0 {
		remedy := "move the data there"
		if b.Style != debezium {
			remedy = "name the one with the current data in " + cmp.Or(d.file, "KAFKA_LOG_DIRS")
		}
		r.fail("the log directory is %s, but %s has data of this broker; %s, and remove what is outdated", named, textfile.List(others, ", "), remedy)
	}
	for _, other := range r.dataBeside(dirs, id) {
		switch {
		case slices.Contains(others, other): // refused above
		case isEmpty:
			r.fail("the log directory %s is empty, but %s has data of this broker; name that directory in log.dirs "+
				"(with the Helm chart, uninstall, and install with brokers.logDirectory=%s), or remove it if it is outdated",
				named, other, path.Base(other))
		default:
			r.warn("the log directory is %s, but %s also has data of this broker, which is not served; remove it if it is outdated", named, other)
		}
	}
	// cp-kafka declares the same volume; the other images do not.
	if hidden := path.Dir(confluentData); isEmpty && b.Style != confluent && r.mountDepth(hidden) > 0 && r.mountDepth(confluentData) == 0 &&
		slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(dir+"/", confluentData+"/") }) {
		report := r.fail
		if b.Style == undecided {
			report = r.warn
		}
		report("this image's anonymous volume at %[1]s hides that directory of the volume at %[2]s; mount it at %[1]s too", confluentData, hidden)
	}
}

// dataBeside returns the unused directories beside dirs whose meta.properties names this broker. In
// a volume, Bitnami's chart has its logs in "data", and Barnabas's chart in "logs".
func (r *reader) dataBeside(dirs []string, brokerID string) (found []string) {
	for _, dir := range dirs {
		for _, name := range []string{"data", "logs"} {
			other := path.Join(dir, "..", name)
			if !r.hasData(other) || slices.ContainsFunc(slices.Concat(dirs, found), func(known string) bool { return r.sameDir(known, other) }) {
				continue
			}
			meta, _ := r.Properties(other + "/meta.properties") // an unreadable one is no evidence
			if brokerID != "" && strings.TrimSpace(meta["broker.id"]) == brokerID {
				found = append(found, other)
			}
		}
	}
	return found
}

// imageDir returns the directory of the image's rules, or the one that a variable names in vain if
// only that has data.
func (r *reader) imageDir(style, brokerID string, d logDirs) string {
	dir := d.usual
	if dir == "" {
		dir = r.logDir(style, brokerID, d.file != "")
	}
	if dir == "" || d.unused == "" || r.sameDir(dir, d.unused) {
		return dir
	}
	variable, named := cmp.Or(r.origins["log.dirs"], r.origins["log.dir"]), config.SplitList(d.unused)
	switch used := slices.ContainsFunc(named, r.hasData); {
	case used && !r.hasData(dir):
		return d.unused
	case used, !r.hasData(dir) && r.mountDepth(dir) == 0 && slices.ContainsFunc(named, func(n string) bool { return r.mountDepth(n) > 0 }):
		remedy := "set KAFKA_LOG_DIRS to the one to use"
		if style == debezium {
			remedy = "remove the variable, and mount the volume at " + path.Dir(dir)
		}
		r.fail("%s names %s, but the original image ignores it and uses %s; %s", variable, d.unused, dir, remedy)
	default:
		r.warn("%s is ignored, as in the original image; the log directory is %s", variable, dir)
	}
	return dir
}

// logDir chooses the log directory where no config names one: the one with data, if there is one.
func (r *reader) logDir(style, brokerID string, hasFile bool) string {
	mine := wurstmeisterData + "/kafka-logs-" + r.Name
	var more []string
	if style == ubuntu {
		more = append(more, ubuntuData)
	}
	if style == ubuntu || hasFile {
		more = append(more, kafkaData)
	}
	used := r.usedDirs(more...)
	if len(used) == 0 {
		// Each image's directory belongs to its user, which can read the secrets mounted for it.
		usual := map[string]string{bitnami: bitnamiData, oldBitnami: bitnamiData, wurstmeister: mine}[style]
		if style == ubuntu && r.mountDepth(ubuntuData) > 0 {
			usual = ubuntuData
		}
		return r.emptyDir(append([]string{cmp.Or(usual, confluentData), confluentData, ownData, bitnamiData, mine}, more...)...)
	}
	matching := r.ofBroker(used, brokerID)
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

// zooKeeperDirs are the dataDir and dataLogDir of a ZooKeeper image.
type zooKeeperDirs struct{ data, log string }

var zooKeeperLayouts = []zooKeeperDirs{
	{"/var/lib/zookeeper/data", "/var/lib/zookeeper/log"}, {data: "/var/lib/barnabas/zookeeper"}, {data: "/bitnami/zookeeper/data"},
	{data: "/opt/zookeeper-3.4.13/data"}, {"/data", "/datalog"}, {"/zookeeper/data", "/zookeeper/txns"},
}

func (r *reader) hasTransactionLog(dir string) bool {
	return dir != "" && slices.ContainsFunc(r.entries(dir+"/version-2"), func(name string) bool { return strings.HasPrefix(name, "log.") })
}

func (r *reader) hasEmbeddedData(d zooKeeperDirs) bool {
	return r.firstFile(d.data+"/embedded-zookeeper.db") != ""
}

// zooKeeperDir chooses dataDir where no variable names it.
func (r *reader) zooKeeperDir() string {
	var all, used []string
	for _, d := range zooKeeperLayouts {
		all = append(all, d.data)
		if slices.ContainsFunc(r.entries(d.data), func(name string) bool { return name != "myid" && name != "lost+found" }) || r.hasTransactionLog(d.log) {
			used = append(used, d.data)
		}
	}
	switch len(used) {
	case 0:
		return r.emptyDir(all...)
	case 1:
		return used[0]
	}
	r.fail("several directories have data: %s; set ZOO_DATA_DIR to ZooKeeper's", strings.Join(used, ", "))
	return ""
}

// zooKeeperLogDir returns the dataLogDir that the image has beside dataDir, if there is a log to
// import.
func (r *reader) zooKeeperLogDir(dataDir string) string {
	for _, d := range zooKeeperLayouts {
		switch {
		case d.data != path.Clean(dataDir) || d.log == "":
		case r.hasTransactionLog(d.log):
			return d.log
		case r.firstFile(d.data+"/version-2") != "" && !r.hasTransactionLog(d.data) && !r.hasEmbeddedData(d):
			r.warn("%s has no transaction log, so the changes after the last snapshot in %s are missing; is its volume mounted?", d.log, d.data)
		}
	}
	return ""
}
