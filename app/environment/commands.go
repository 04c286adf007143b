package environment

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// initScript returns wurstmeister's script. It runs in a process of its own after the configs are
// read, so one that would change them is refused.
func (r *reader) initScript() string {
	script := r.take("CUSTOM_INIT_SCRIPT")
	if strings.Contains(script, "server.properties") || strings.Contains(script, "export ") {
		r.fail("CUSTOM_INIT_SCRIPT cannot change server.properties or export variables; set them as variables of the container")
	}
	return script
}

// SetupDone is the file by which Bitnami's image runs its scripts once per volume.
const SetupDone = "/bitnami/kafka/.user_scripts_initialized"

var editsConfigs = regexp.MustCompile(`(?m)^[^#\n]*(server\.properties|KAFKA_CONF_FILE|kafka_server_conf_set)`)

// setupScripts returns the scripts that Bitnami's image would run now.
func (r *reader) setupScripts() (paths []string) {
	const dir = "/docker-entrypoint-initdb.d"
	if r.firstFile(SetupDone) != "" {
		return nil
	}
	for _, name := range r.entries(dir) {
		if path := dir + "/" + name; strings.HasSuffix(name, ".sh") {
			if editsConfigs.MatchString(r.content(dir, path)) {
				r.fail("%s cannot change server.properties; set KAFKA_CFG_ variables, or mount the file", path)
			}
			paths = append(paths, path)
		}
	}
	return paths
}

func (r *reader) seconds(name string, otherwise int) time.Duration {
	value := cmp.Or(r.take(name), strconv.Itoa(otherwise))
	n, err := strconv.ParseUint(value, 10, 31)
	if err != nil {
		r.fail("%s is %.100q; expected a number of seconds", name, value)
	}
	return time.Duration(n) * time.Second
}

var topicEntry = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([a-zA-Z0-9._-]{1,249}):([1-9]\d{0,8}):([1-9]\d{0,3})(?::((?:compact|delete)(?:,(?:compact|delete))?)?)?$`)
})

func (r *reader) topics(variable string) (topics []Topic) {
	separator := cmp.Or(r.Vars["KAFKA_CREATE_TOPICS_SEPARATOR"], ",")
	r.take("KAFKA_CREATE_TOPICS_SEPARATOR")
	if separator == `$'\n'` { // the shell's spelling, which wurstmeister's manual shows
		separator = "\n"
	}
	for entry := range strings.FieldsFuncSeq(r.take(variable), func(c rune) bool { return strings.ContainsRune(separator, c) }) {
		if entry = strings.Trim(entry, " \t\r\n\"'"); entry == "" {
			continue
		}
		m := topicEntry().FindStringSubmatch(entry)
		if m == nil {
			r.fail("%s has the entry %.100q; expected NAME:PARTITIONS:REPLICAS[:CLEANUP.POLICY]", variable, entry)
			return nil
		}
		partitions, _ := strconv.ParseInt(m[2], 10, 32) // the pattern limits both
		replicas, _ := strconv.ParseInt(m[3], 10, 16)
		topics = append(topics, Topic{m[1], int32(partitions), int16(replicas), m[4]})
	}
	return topics
}

// runCommands runs the *_COMMAND variables of wurstmeister and Bitnami.
func (r *reader) runCommands() {
	output := func(name string) string {
		command := r.take(name)
		if command == "" {
			return ""
		}
		out, err := r.Run(command)
		if out = strings.TrimSpace(out); err != nil {
			r.fail("%s failed: %w", name, err)
		} else if out == "" {
			r.fail("%s printed nothing", name)
		}
		return out
	}
	fill := func(variable, command string) {
		if r.Vars[variable] == "" && r.Vars[command] != "" {
			r.Vars[variable] = output(command)
		}
	}
	for _, id := range []string{"KAFKA_BROKER_ID", "KAFKA_NODE_ID"} {
		if value := output(id + "_COMMAND"); value != "" {
			r.Vars[id] = value
		}
	}
	fill("KAFKA_BROKER_ID", "BROKER_ID_COMMAND")
	fill("KAFKA_BROKER_RACK", "RACK_COMMAND")
	for _, command := range []string{"HOSTNAME_COMMAND", "PORT_COMMAND"} {
		value, placeholder := output(command), "_{"+command+"}"
		given := value != ""
		for _, name := range r.names("KAFKA_") {
			if !given && strings.Contains(r.Vars[name], placeholder) {
				r.fail("%s contains %s, but %s gives no value", name, placeholder, command)
			}
			r.Vars[name] = strings.ReplaceAll(r.Vars[name], placeholder, value)
		}
		if command == "HOSTNAME_COMMAND" && given && r.Vars["KAFKA_ADVERTISED_HOST_NAME"]+r.Vars["KAFKA_LISTENERS"] == "" {
			r.Vars["KAFKA_ADVERTISED_HOST_NAME"] = value
		}
	}
}
