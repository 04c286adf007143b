package mirrorstate

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
)

// MaxPropertyBytes limits the client properties of a mirror, which may include PEM.
const MaxPropertyBytes = 256 << 10

const maxPatternBytes = 128 << 10

// Definition is what an operator says about a mirror.
type Definition struct {
	Name   string    `json:"name"`
	Source Source    `json:"source"`
	Topics Selection `json:"topics"`
	// Groups selects the groups whose offsets are copied. Without Include it selects all.
	Groups Selection `json:"groups,omitzero"`
	ACLs   bool      `json:"acls,omitempty"`
	// AllowWiderAccess accepts copies that a principal may read, although it may not read their sources.
	AllowWiderAccess bool `json:"allow_wider_access,omitempty"`
	// Rate limits the bytes per second that each broker fetches for this mirror. 0 is no limit.
	Rate int64 `json:"max_bytes_per_second,omitempty"`
	// ReplicationFactor is that of new topics. 0 is the source's, but at most the number of brokers.
	ReplicationFactor int16 `json:"replication_factor,omitempty"`
	// Failback lets the mirror take over the existing topics of which the source has promoted a copy.
	Failback bool `json:"failback,omitempty"`
}

// Source says how brokers connect to the other cluster.
type Source struct {
	BootstrapServers []string `json:"bootstrap_servers"`
	// Properties are a Java client's security.protocol, ssl.* and sasl.*. Files are read on each broker,
	// and config providers are not resolved there.
	Properties map[string]string `json:"properties,omitempty"`
	// Backup makes the source a restore point instead. Properties are then those of the backup's store.
	Backup *Backup `json:"backup,omitempty"`
}

// Backup says what a mirror restores.
type Backup struct {
	// Location names the store for operators.
	Location string `json:"location"`
	// Point is the name of the restore point's object.
	Point string `json:"point"`
	// Request identifies the options of the command, so that it finds its own restore again.
	Request string `json:"request,omitempty"`
	// Renames has new names by the backup's. The mirror's patterns apply to the new ones.
	Renames map[string]string `json:"renames,omitempty"`
	// KeepRetention leaves retention.ms and retention.bytes as they were, instead of turning them off.
	KeepRetention bool `json:"keep_retention,omitempty"`
}

// ClusterID is the source cluster id of a restore, which its topics keep. It is never that of a cluster, so
// a restore may go into the one that was backed up.
func (b Backup) ClusterID() string { return "backup-" + b.Point + "-" + b.Request }

// Names returns what operators know the source by.
func (s Source) Names() []string {
	if s.Backup != nil {
		return []string{"the backup in " + s.Backup.Location}
	}
	return s.BootstrapServers
}

func (b *Backup) validate() error {
	if b.Point == "" || strings.ContainsAny(b.Point, `/\`) {
		return fmt.Errorf("%.80q is not the name of a restore point", b.Point)
	}
	taken := map[string]bool{}
	for _, old := range slices.Sorted(maps.Keys(b.Renames)) {
		if taken[b.Renames[old]] {
			return fmt.Errorf("two topics would be restored as %.249q", b.Renames[old])
		}
		taken[b.Renames[old]] = true
	}
	return nil
}

// Selection has regular expressions, which must match a whole name. Exclude wins.
type Selection struct {
	Include []string `json:"include,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
}

var namePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)
})

// ValidateName checks the name of a mirror.
func ValidateName(name string) error {
	if !namePattern().MatchString(name) {
		return fmt.Errorf("mirror name %.80q must have 1 to 64 letters, digits, '.', '_' or '-', and begin with a letter or digit", name)
	}
	return nil
}

// Validate returns all faults that need no cluster to find. Its error has no property's value.
func (d *Definition) Validate() error {
	_, err := d.Filter()
	faults := []error{ValidateName(d.Name), d.Source.validate(), err}
	if len(d.Topics.Include) == 0 {
		faults = append(faults, errors.New("topics.include is required; '.*' selects all topics"))
	}
	if d.Source.Backup != nil && (d.Failback || d.ACLs || len(d.Source.BootstrapServers) > 0) {
		faults = append(faults, errors.New("a mirror of a backup has no bootstrap servers, copies no ACLs and cannot fail back"))
	}
	if d.Rate < 0 {
		faults = append(faults, fmt.Errorf("the rate limit %d is negative", d.Rate))
	}
	if d.ReplicationFactor < 0 {
		faults = append(faults, fmt.Errorf("the replication factor %d is negative", d.ReplicationFactor))
	}
	return errors.Join(faults...)
}

func (s Source) validate() error {
	if s.Backup != nil {
		return s.Backup.validate()
	}
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if n := len(s.BootstrapServers); n == 0 || n > 100 {
		fault("the source needs 1 to 100 bootstrap servers, and has %d", n)
	}
	for _, server := range s.BootstrapServers {
		host, port, err := net.SplitHostPort(server)
		if n, _ := strconv.Atoi(port); err != nil || host == "" || len(host) > 255 || n < 1 || n > 65535 {
			fault("bootstrap server %.80q is not host:port", server)
		}
	}
	protocol, size := strings.ToUpper(s.Properties["security.protocol"]), 0
	if !slices.Contains([]string{"", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol) {
		fault("security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
	}
	tls, sasl := strings.HasSuffix(protocol, "SSL"), strings.HasPrefix(protocol, "SASL")
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		size += len(name) + len(s.Properties[name])
		switch kind, _, _ := strings.Cut(name, "."); {
		case name == "security.protocol", kind == "ssl" && tls, kind == "sasl" && sasl:
		case kind == "ssl" || kind == "sasl":
			fault("property %.80s has no effect unless security.protocol has %s", name, strings.ToUpper(kind))
		default:
			fault("property %.80q is not security.protocol, ssl.* or sasl.*", name)
		}
	}
	if sasl && s.Properties["sasl.jaas.config"] == "" {
		fault("security.protocol %s needs sasl.jaas.config", protocol)
	}
	if size > MaxPropertyBytes {
		fault("the properties have %d bytes, and the limit is %d", size, MaxPropertyBytes)
	}
	return errors.Join(faults...)
}

// IsSecret reports whether a client property is stored encrypted.
func IsSecret(property string) bool {
	return slices.ContainsFunc([]string{"password", "passphrase", "secret", "jaas", "keystore.key", "session.token"},
		func(word string) bool { return strings.Contains(strings.ToLower(property), word) })
}

// Public returns the definition with only the properties that anyone may see.
func (d Definition) Public() Definition {
	d.Source.Properties = maps.Clone(d.Source.Properties)
	maps.DeleteFunc(d.Source.Properties, func(name, _ string) bool { return name != "security.protocol" && name != "sasl.mechanism" })
	return d
}

// Filter is a definition's patterns, compiled.
type Filter struct {
	topics, notTopics, groups, notGroups []*regexp.Regexp
	named                                []string
}

// Filter compiles the patterns.
func (d *Definition) Filter() (*Filter, error) {
	var faults []error
	size := 0
	compile := func(field string, patterns []string) (all []*regexp.Regexp) {
		for _, p := range patterns {
			if size += len(p) + 3; size > maxPatternBytes {
				break
			}
			re, err := regexp.Compile(p)
			if err != nil {
				faults = append(faults, fmt.Errorf("%s: %.80q is not a regular expression: %w", field, p, err))
				continue
			}
			re.Longest()
			all = append(all, re)
		}
		return all
	}
	f := &Filter{
		topics: compile("topics.include", d.Topics.Include), notTopics: compile("topics.exclude", d.Topics.Exclude),
		groups: compile("groups.include", d.Groups.Include), notGroups: compile("groups.exclude", d.Groups.Exclude), named: d.Topics.Include,
	}
	if size > maxPatternBytes {
		faults = append(faults, fmt.Errorf("the patterns have more than %d bytes", maxPatternBytes))
	}
	return f, errors.Join(faults...)
}

func matches(patterns []*regexp.Regexp, name string) bool {
	return slices.ContainsFunc(patterns, func(re *regexp.Regexp) bool {
		at := re.FindStringIndex(name)
		return at != nil && at[1]-at[0] == len(name)
	})
}

// Matches reports whether the patterns select a topic, as they do for a backup. They never select the
// internal topics of Kafka and Barnabas.
func (f *Filter) Matches(name string) bool {
	return !topicref.Reserved(name) && matches(f.topics, name) && !matches(f.notTopics, name)
}

// Topic reports whether a mirror selects a topic. A name that begins with two underscores often belongs
// to a service of one cluster, so Include must have that name itself.
func (f *Filter) Topic(name string) bool {
	return f.Matches(name) && (!strings.HasPrefix(name, "__") || slices.Contains(f.named, name))
}

// Group reports whether a group is selected. A queue's redrive position goes with the queue, unless it
// is excluded by name: without it, a redrive would repeat the jobs that have been finished.
func (f *Filter) Group(name string) bool {
	if matches(f.notGroups, name) {
		return false
	}
	if queue, isPosition := strings.CutSuffix(name, sharestate.RedriveSuffix); isPosition && f.Group(queue) {
		return true
	}
	return len(f.groups) == 0 || matches(f.groups, name)
}
