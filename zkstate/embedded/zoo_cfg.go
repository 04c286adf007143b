package embedded

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/config"
)

// zooCfg combines a zoo.cfg with the JVM's system properties. ZooKeeper turns each key that its
// parser does not know into the property zookeeper.KEY, so most keys can be given either way, and
// the file wins. Keys are named as in the file.
//
// The accessors record the first error and which keys were read. A key that is never read has no
// effect.
type zooCfg struct {
	file     map[string]string
	property func(name string) string
	java     config.Java // the parsed JVM options
	read     map[string]bool
	warnings []string
	err      error
}

// fileOnlyKeys are read by ZooKeeper's parser itself, which does not look at system properties.
var fileOnlyKeys = []string{
	"dataDir", "dataLogDir", "clientPort", "clientPortAddress", "secureClientPort", "secureClientPortAddress", "tickTime",
	"maxClientCnxns", "minSessionTimeout", "maxSessionTimeout", "quorumListenOnAllIPs", "dynamicConfigFile",
}

// unprefixedKeys are the prefixes of the keys whose system property does not start with
// "zookeeper.".
var unprefixedKeys = []string{"jute.", "znode.container.", "readonlymode.", "fsync."}

func hasAnyPrefix(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

// propertyOf is the system property that stands for a key.
func propertyOf(key string) string {
	if hasAnyPrefix(key, unprefixedKeys) {
		return key
	}
	return "zookeeper." + key
}

// keyAsWritten returns a key as the user spelled it: as a file key or as a system property.
func (s *zooCfg) keyAsWritten(key string) string {
	if _, inFile := s.file[key]; inFile || !s.isProperty(key) {
		return key
	}
	return "-D" + propertyOf(key)
}

func (s *zooCfg) isProperty(key string) bool {
	_, listed := s.java.System[propertyOf(key)]
	return listed || s.property(propertyOf(key)) != ""
}

// keys returns all keys that are set, sorted.
func (s *zooCfg) keys() []string {
	keys := slices.Collect(maps.Keys(s.file))
	for name := range s.java.System {
		if key := strings.TrimPrefix(name, "zookeeper."); propertyOf(key) == name {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// peek returns a value without counting its key as read.
func (s *zooCfg) peek(key string) string {
	value, inFile := s.file[key]
	if !inFile && !slices.Contains(fileOnlyKeys, key) {
		value = s.property(propertyOf(key))
	}
	return strings.TrimSpace(value)
}

func (s *zooCfg) value(key string) string {
	if _, inFile := s.file[key]; inFile || !slices.Contains(fileOnlyKeys, key) {
		s.read[key] = true
	}
	return s.peek(key)
}

func (s *zooCfg) list(key string) (items []string) {
	for item := range strings.SplitSeq(s.value(key), ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// flag reads a boolean. Java takes "yes" or "true # comment" for false, which would silently turn
// a restriction off, so anything but true and false is an error.
func (s *zooCfg) flag(key string, otherwise bool) bool {
	switch value := s.value(key); strings.ToLower(value) {
	case "true":
		return true
	case "false":
		return false
	case "":
	default:
		s.fail("%s must be true or false, not %.100q", s.keyAsWritten(key), value)
	}
	return otherwise
}

// number reads an integer of -1 or more.
func (s *zooCfg) number(key string, otherwise int) int {
	value := s.value(key)
	if value == "" {
		return otherwise
	}
	digits, base := value, 10
	// Accept hexadecimal, in which ZooKeeper documents the default of jute.maxbuffer: 0xfffff.
	if hex, ok := strings.CutPrefix(value, "0x"); ok {
		digits, base = hex, 16
	}
	n, err := strconv.ParseInt(digits, base, 32)
	if err != nil || n < -1 {
		s.fail("%s is not a number in range: %.100q", s.keyAsWritten(key), value)
		return otherwise
	}
	return int(n)
}

// millis reads milliseconds; -1 stands for the default, as in ZooKeeper.
func (s *zooCfg) millis(key string) time.Duration {
	return time.Duration(max(s.number(key, 0), 0)) * time.Millisecond
}

func (s *zooCfg) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format, args...)
	}
}

func (s *zooCfg) warn(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}
