// Package znode decodes the znodes of a Kafka cluster: it finds the family of a path, and decodes
// the data with zkstate. It does no I/O.
//
// Secrets are hidden: SCRAM credentials show only their iterations, and encrypted passwords
// nothing.
package znode

import (
	"slices"
	"strings"

	"barnabas/zkstate"
)

// Reading is a decoded znode.
type Reading struct {
	Family  string // such as "broker"; "" for a path that Kafka does not use
	Content any    // plain data with JSON names; nil when there is none, or none that could be read
	Problem error  // why the data could not be decoded
}

// family is a kind of node.
type family struct {
	path string // each * stands for one name
	name string
	read func(node) (any, error) // nil: it has no data of interest
}

// node is a node of a family.
type node struct {
	names []string // the names that matched each *
	data  []byte
	stat  zkstate.Stat
}

// Read decodes a znode.
func Read(path string, data []byte, stat zkstate.Stat) Reading {
	f, names := find(path)
	if f == nil {
		return Reading{}
	}
	r := Reading{Family: f.name}
	if f.read != nil && (len(data) > 0 || f.name == seqFamily || f.name == deleteFamily) {
		r.Content, r.Problem = f.read(node{names, data, stat})
		if r.Problem != nil {
			r.Content = nil
		}
	}
	return r
}

// Family is the family of a path, "" for one that Kafka does not use.
func Family(path string) string {
	if f, _ := find(path); f != nil {
		return f.name
	}
	return ""
}

func find(path string) (*family, []string) {
	parts := strings.Split(path, "/")
	at := slices.IndexFunc(families, func(f family) bool { return matches(strings.Split(f.path, "/"), parts) })
	if at < 0 {
		return nil, nil
	}
	var names []string
	for i, part := range strings.Split(families[at].path, "/") {
		if part == "*" {
			names = append(names, parts[i])
		}
	}
	return &families[at], names
}

func matches(pattern, parts []string) bool {
	if len(pattern) != len(parts) {
		return false
	}
	for i := range pattern {
		if pattern[i] != parts[i] && (pattern[i] != "*" || parts[i] == "") {
			return false
		}
	}
	return true
}
