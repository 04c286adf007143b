// Package groupsample bounds the groups whose offsets doctor and the console read under a memory limit.
// An application that leaks groups can leave hundreds of thousands, and reading one takes more memory
// than keeping it. The console can run inside a broker, and doctor often runs in the same container.
package groupsample

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"barnabas/internal/host/limits"
	"barnabas/internal/protocol/extension"
)

const (
	// Many is the number of groups without members up to which all are read, whatever the limits.
	Many       = 20_000
	sampleSize = 5_000

	// The memory for each group that is read, with its offsets and the garbage of reading them.
	readerBytesPerGroup = 24 << 10
	brokerBytesPerGroup = 4 << 10
)

// Capacity returns how many groups without members can all be read, within the memory limits of this
// process and of the brokers.
func Capacity(brokers map[int32]*extension.Liveness) int64 {
	return capacity(limits.Current(), brokers)
}

func capacity(ownLimit int64, brokers map[int32]*extension.Liveness) int64 {
	groups := ownLimit / readerBytesPerGroup
	for _, l := range brokers {
		if l.ClientState != nil && l.ClientState.Memory.Limit > 0 {
			groups = min(groups, l.ClientState.Memory.Limit/brokerBytesPerGroup)
		}
	}
	return max(groups, Many)
}

// Of returns the groups to read, in their order: all, or a sample if those without members exceed
// capacity. describe returns a group's name and state. omitted says how many groups are left out, and
// is nil if none is.
//
// All groups with members are read. Among the others, those with the rarest pattern of names come
// first: leaked names differ only in numbers or UUIDs, and must not displace a stopped application.
func Of[G any](groups []G, capacity int64, describe func(G) (name, state string)) (read []G, omitted error) {
	var empty []int // indexes into groups
	for i, g := range groups {
		if _, state := describe(g); state == "Empty" {
			empty = append(empty, i)
		}
	}
	if int64(len(empty)) <= capacity {
		return groups, nil
	}
	counts := map[string]*int{}
	countOfPattern := make([]*int, len(groups))
	for _, i := range empty {
		name, _ := describe(groups[i])
		pattern := fixedWords(name)
		if counts[pattern] == nil {
			counts[pattern] = new(int)
		}
		*counts[pattern]++
		countOfPattern[i] = counts[pattern]
	}
	slices.SortStableFunc(empty, func(a, b int) int { return cmp.Compare(*countOfPattern[a], *countOfPattern[b]) })
	leftOut := make([]bool, len(groups))
	for _, i := range empty[sampleSize:] {
		leftOut[i] = true
	}
	for i, g := range groups {
		if !leftOut[i] {
			read = append(read, g)
		}
	}
	example, _ := describe(groups[empty[len(empty)-1]])
	return read, fmt.Errorf("%d of the %d groups without members, such as %q, were not read, to save memory; "+
		"`barnabas group describe` shows any of them, and `barnabas group delete --prefix` deletes leaked ones",
		len(empty)-sampleSize, len(empty), example)
}

// fixedWords returns the words of a name that are neither numbered nor a part of a UUID.
func fixedWords(name string) string {
	var fixed strings.Builder
	for word := range strings.FieldsFuncSeq(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		numbered := strings.ContainsFunc(word, unicode.IsDigit)
		hexadecimal := strings.TrimLeft(word, "abcdefABCDEF") == ""
		if !numbered && !hexadecimal {
			fixed.WriteString(word)
		}
	}
	return fixed.String()
}
