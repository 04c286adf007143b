package config

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// PrepareStart finds the log directories of a broker's static configs, and changes set to name them.
// It returns the mistakes that stop a start. [Examine] does not look for these, since it also checks
// dynamic configs, and reads no disk.
func PrepareStart(set map[string]string) (refused []error) {
	if err := findLogDirs(set); err != nil {
		refused = append(refused, err)
	}
	v, _ := Examine(set) // the caller reports these errors
	return append(refused, v.checkMisnamed()...)
}

// checkMisnamed refuses the lines that Kafka ignores for their name, if they would keep more data or
// restrict more than the configs in effect.
func (v *Values) checkMisnamed() (refused []error) {
	invalid := func(name, reason string) {
		refused = append(refused, &InvalidError{Name: name, Value: v.String(name), Reason: reason})
	}
	for _, name := range []string{"retention.ms", "retention.bytes"} {
		wanted, err := strconv.ParseInt(v.String(name), 10, 64)
		text, _ := v.TopicDefault(name)
		if limit := parseInt(text); err == nil && limit >= 0 && (wanted < 0 || wanted > limit) {
			invalid(name, fmt.Sprintf("this is a topic config, so a broker would ignore it and delete records at %s=%d; write log.%[1]s, or remove the line", name, limit))
		}
	}
	if v.String("authorizer.class") != "" && v.String("authorizer.class.name") == "" {
		invalid("authorizer.class", "there is no such config, so no ACL would be enforced; write authorizer.class.name, or remove the line")
	}
	return refused
}

var (
	trailingComment = regexp.MustCompile(`[ \t]#`)
	namesOrPaths    = regexp.MustCompile(`^(zookeeper\.connect|broker\.rack|super\.users)$|\.(dirs?|location)$`)
)

// WithComment returns the paths, the chroot, the rack and the super users that seem to end in a
// comment, which is part of the value in a .properties file.
func (v *Values) WithComment() []string {
	return slices.DeleteFunc(v.Names(), func(name string) bool {
		return !namesOrPaths.MatchString(name) || !trailingComment.MatchString(v.set[name])
	})
}

// PEMEnd is the key that the last line of a PEM text becomes if its lines do not end in backslashes.
const PEMEnd = "-----END"

var base64Line = regexp.MustCompile(`^[A-Za-z0-9+/]+$`)

// dropPEMLines removes the keys that are lines of a pasted PEM text. Names of configs are printed, and
// these may be a private key.
func (v *Values) dropPEMLines() {
	const fullLine = 64
	_, pasted := v.set[PEMEnd]
	for name := range v.set {
		if base64Line.MatchString(name) && (pasted || len(name) >= fullLine) && LookupBroker(name) == nil {
			delete(v.set, name)
		}
	}
}
