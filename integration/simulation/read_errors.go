package simulation

import (
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/storage/commitlog"
)

// Reads fail with EIO, for some seconds or for good. An error that ends may hit any file of a
// partition, also the only copy of a record, and must lose nothing. A bad block is damage, and has
// its restrictions (damaged_files.go).

// badBlock is a range of a file that cannot be read. It moves with the file, and ends when the range
// is written again.
type badBlock struct {
	file     string
	from, to int64
	until    time.Duration
}

const (
	maxReadOutage = 4 * time.Second
	blockBytes    = 4096
	forGood       = noTimeout
)

// addReadErrors adds the fault failReads to some runs.
func (s *Sim) addReadErrors() {
	if s.only.readErrors && s.drawsEverything() && !s.unclean && s.w.chance(0.5) {
		s.faults.kinds = append(slices.Clone(s.faults.kinds), failReads)
	}
}

// failReads makes the reads of one file, or of all of a partition's files, fail for a while.
func (s *Sim) failReads(n *node) restriction {
	logs := n.broker.sortedLogs()
	if !n.up || n.broker.failed || len(logs) == 0 {
		return noTarget
	}
	log := pick(s.w, logs)
	files := filesOf(n.disk, log.Dir(), pick(s.w, []string{"", ".log", pick(s.w, partitionFiles)}))
	if len(files) == 0 || log.EndOffset() == 0 {
		return noTarget
	}
	if s.w.chance(0.6) {
		files = []string{pick(s.w, files)}
	}
	long := min(s.w.between(10*time.Millisecond, maxReadOutage), faultPhase-s.w.now)
	for _, file := range files {
		n.badBlocks = append(n.badBlocks, badBlock{file, 0, 1 << 40, s.w.now + long})
	}
	s.w.tracef("node %d: reads of %v fail for %v", n.id, files, long)
	s.tookEffect(failReads, long)
	n.damaged[log.TP()], n.filesWereDamaged = true, true
	return permitted
}

func (bad badBlock) overlaps(file string, from, to int64) bool {
	return bad.file == file && from < bad.to && bad.from < to
}

// readError returns the error of a read.
func (n *node) readError(file string, from, to int64) error {
	for _, bad := range n.badBlocks {
		if n.s.w.now < bad.until && bad.overlaps(file, from, to) {
			n.s.Done.ReadErrors++
			return syscall.EIO
		}
	}
	return nil
}

// readsFail reports whether reads of a log fail now, and will work again.
func (n *node) readsFail(log *commitlog.Log) bool {
	return slices.ContainsFunc(n.badBlocks, func(bad badBlock) bool {
		return n.s.w.now < bad.until && bad.until != forGood && path.Dir(bad.file) == log.Dir()
	})
}

// awaitReads stands for vfs.Bounded.RetryReads, with which a start or the reopening of a directory
// waits for longer than maxReadOutage. The outage ends early instead, since no time passes in a step.
func (n *node) awaitReads() {
	n.badBlocks = slices.DeleteFunc(n.badBlocks, func(bad badBlock) bool { return bad.until != forGood })
}

// overwrite ends the bad blocks in a range that is written or truncated.
func (n *node) overwrite(file string, from, to int64) {
	n.badBlocks = slices.DeleteFunc(n.badBlocks, func(bad badBlock) bool { return bad.until == forGood && bad.overlaps(file, from, to) })
}

// moveBadBlocks follows the renaming of a file or directory, or its removal if to is empty.
func (n *node) moveBadBlocks(from, to string) {
	for i := range n.badBlocks {
		n.badBlocks[i].file = nameAfterMove(n.badBlocks[i].file, from, to)
	}
	n.badBlocks = slices.DeleteFunc(n.badBlocks, func(bad badBlock) bool { return bad.file == "" })
}

// nameAfterMove returns a file's name after a rename or removal, or "" if the file is gone.
func nameAfterMove(name, from, to string) string {
	rest, moved := strings.CutPrefix(name, from)
	moved = moved && (rest == "" || rest[0] == '/')
	switch {
	case name == to, moved && to == "":
		return ""
	case moved:
		return to + rest
	}
	return name
}
