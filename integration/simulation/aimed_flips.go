package simulation

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// A flip at a random place almost always hits bytes under a CRC. These are aimed at the others: the
// fields of a batch's header that its CRC leaves out, and the digits of the broker's small files.

// aimedFiles returns the files to choose from, and the logs that depend on them.
func (s *Sim) aimedFiles(n *node, log *commitlog.Log) (names []string, logs []topicref.TopicPartition) {
	dir, logs := log.Dir(), []topicref.TopicPartition{log.TP()}
	if s.w.chance(0.5) {
		return filesOf(n.disk, dir, ".log"), logs
	}
	if s.w.chance(0.3) {
		dir, logs = dataDir, nil
		for _, l := range n.broker.sortedLogs() {
			logs = append(logs, l.TP())
		}
	}
	// Each kind of file is equally likely, however many segments there are.
	var kinds []string
	for _, name := range filesOf(n.disk, dir, "") {
		kind := strings.TrimLeft(path.Base(name), "0123456789")
		if kind != "meta.properties" && !slices.Contains(kinds, kind) && len(readFile(n.disk, name)) > 0 {
			kinds = append(kinds, kind)
		}
	}
	if len(kinds) == 0 {
		return nil, nil
	}
	return filesOf(n.disk, dir, pick(s.w, kinds)), logs
}

// aimedByte returns the position to flip, or otherwise if the file has no field to aim at.
func (s *Sim) aimedByte(t damageTarget, otherwise int) int {
	const offsetEnd, epochEnd, magic = 7, 15, 16
	var at []int
	if strings.HasSuffix(t.name, ".log") {
		for b, rest, err := record.Next(t.data); err == nil; b, rest, err = record.Next(rest) {
			pos := len(t.data) - len(rest) - b.Size()
			at = append(at, pos+offsetEnd, pos+epochEnd, pos+s.w.rand.IntN(magic+1))
		}
	} else if bytes.HasSuffix(t.data, []byte("\n")) {
		for i, c := range t.data {
			if '0' <= c && c <= '9' {
				at = append(at, i)
			}
		}
	}
	if len(at) == 0 {
		return otherwise
	}
	return pick(s.w, at)
}
