package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	dottedName = regexp.MustCompile(`[A-Za-z_]\w*(\.[A-Za-z_]\w*)*`)
	fileName   = regexp.MustCompile(`\.(java|sh)$`)
	mixedCase  = regexp.MustCompile(`[a-z]{2}[0-9]*[A-Z]`) // not a unit such as MiB, or a plural such as ACLs
)

// check returns a line for each citation that does not exist, and for each foreign name that no
// comment needs. foreign has one name on each line, and comments that begin with #.
func check(root, foreign string) (faults []string, err error) {
	x, err := readTree(root)
	if err != nil {
		return nil, err
	}
	cited := map[string]bool{} // for each foreign name
	for line := range strings.Lines(foreign) {
		name := strings.TrimSpace(line)
		if name != "" && !strings.HasPrefix(name, "#") {
			cited[name] = false
		}
	}
	for _, c := range x.comments {
		for _, name := range x.unknownIn(c.text) {
			if _, listed := cited[name]; listed {
				cited[name] = true
				continue
			}
			faults = append(faults, fmt.Sprintf("%s:%d: %s does not exist", c.at.Filename, c.at.Line, name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cited)) {
		if !cited[name] {
			faults = append(faults, fmt.Sprintf("foreign.txt: no comment needs %s", name))
		}
	}
	return faults, nil
}

// unknownIn returns the citations of a comment that the code lacks.
func (x *index) unknownIn(text string) (unknown []string) {
	for _, name := range dottedName.FindAllString(text, -1) {
		if fileName.MatchString(name) {
			continue
		}
		parts := strings.Split(name, ".")
		for i, part := range parts {
			switch {
			case i > 0 && x.isCitedType(parts[i-1]) && !x.hasMember(parts[i-1], part, map[string]bool{}):
				unknown = append(unknown, parts[i-1]+"."+part)
			case mixedCase.MatchString(part) && !x.isName(part):
				unknown = append(unknown, part)
			}
		}
	}
	return unknown
}

// isCitedType leaves out types in lower case, which a config or a file may be named like.
func (x *index) isCitedType(name string) bool {
	return x.members[name] != nil && strings.ContainsFunc(name, unicode.IsUpper) && strings.ContainsFunc(name, unicode.IsLower)
}

// isName also accepts a plural, and an API of Kafka by the name of its request.
func (x *index) isName(name string) bool {
	return x.names[name] || x.names[strings.TrimSuffix(name, "s")] || x.names[name+"Request"]
}
