package diskspace

import (
	"barnabas/internal/base/topicref"
)

// Class is a kind of append. As a disk fills, the classes are refused in this order.
type Class int32

const (
	// Records are those of producers, and copies between log directories.
	Records Class = iota
	// Replication is what followers fetch. It outlasts Records, so that the ISR stays complete when
	// all brokers fill at the same pace.
	Replication
	// Coordination is group offsets, transaction state and markers. Consumers need them to go on.
	Coordination
	// RemoteMetadata records uploads, which free the disk.
	RemoteMetadata
	classes
)

// ClassOf returns the class of an append to a topic. ordinary is its class in a user's topic.
func ClassOf(topic string, ordinary Class) Class {
	switch topicref.Lookup(topic).Owner {
	case topicref.Coordinator:
		return Coordination
	case topicref.Tiering:
		return RemoteMetadata
	}
	return ordinary
}

// Auto selects a size from the size of the volume and the number of logs.
const Auto = -1

// Limits are the configured sizes in bytes, or Auto.
type Limits struct {
	MinFree int64 // Records are refused below this much free space; with 0 nothing is refused
	Reserve int64 // the size of the reserve file; with 0 there is none
}

const (
	mib = 1 << 20
	// A start or a round of retention writes the checkpoints, and a few small files for each log.
	workingBytes       = 4 * mib
	workingBytesPerLog = 8 << 10
	// sharedMinFree is the least free space on a large volume that other files have nearly filled.
	sharedMinFree = 16 * mib
	// maxAllowance bounds what is appended between two measurements, since other programs write too.
	maxAllowance = 64 * mib
)

// sample is a measurement of a log directory's volume.
type sample struct {
	total, free int64
	others      int64 // what files other than the directory's logs take
	logs        int
}

// gauge decides, for one log directory, which appends are refused and when the reserve file exists.
type gauge struct {
	limits Limits

	refused  Class          // the classes below this one are refused
	blocked  [classes]int64 // the size of the append with which the refusal of each class began
	reserved int64          // the size to which this process has allocated the reserve file
	released bool           // the reserve file was deleted, and has not been allocated again
}

// decision is the gauge's response to a sample.
type decision struct {
	allowance int64 // how many bytes may be appended before the next sample
	spare     int64 // how many bytes compaction and repairs may write
	minFree   int64 // Records are refused below this much free space
	shortfall int64 // while they are refused, how many bytes must be freed
	release   bool  // delete the reserve file, and take another sample
	reserve   int64 // if not 0, allocate the reserve file to this size, and take another sample
}

// sizes returns the free space that each class must leave, and the size of the reserve file.
func (g *gauge) sizes(s sample) (floors [classes]int64, reserve, releaseBelow int64) {
	minFree := min(max(s.total/100, mib), 256*mib, s.total/16)
	working := min(minFree, workingBytes+int64(s.logs)*workingBytesPerLog/mib*mib)
	minFree = min(minFree, max((s.total-s.others)/100, sharedMinFree, 2*working))
	if reserve = g.limits.Reserve; reserve == Auto {
		reserve = working
	}
	if g.limits.MinFree != Auto {
		minFree = g.limits.MinFree
	}
	if minFree > 0 {
		working = min(working, minFree)
		floors = [classes]int64{Records: minFree, Replication: minFree / 4 * 3, Coordination: working / 2, RemoteMetadata: working / 4}
	}
	// Coordination stops above releaseBelow, so offset commits alone never cost the reserve.
	return floors, reserve, working / 8 * 3
}

// observe takes a sample. If an append waits for the decision, it has the given class and size, and
// is not part of the sample; otherwise size is 0.
func (g *gauge) observe(s sample, class Class, size int64) decision {
	floors, reserve, releaseBelow := g.sizes(s)
	// A class resumes well above its floor, and only if the refused append would fit.
	resumeAt := func(c Class) int64 {
		switch {
		case c != Records:
			return floors[c]/2*3 + g.blocked[c]
		case g.released:
			return 2*floors[c] + g.blocked[c] + min(reserve, s.total/4)
		}
		return 2*floors[c] + g.blocked[c]
	}
	for g.refused > 0 && s.free >= resumeAt(g.refused-1) {
		g.refused--
		g.blocked[g.refused] = 0
	}
	for c := g.refused; c < classes && floors[c] > 0; c++ {
		if s.free < floors[c] {
			g.refused = c + 1
		} else if c == class && s.free-size < floors[c] {
			g.refused, g.blocked[c] = c+1, min(size, s.total/4)
		}
	}
	if class >= g.refused {
		s.free -= size
	}

	d := decision{allowance: maxAllowance, minFree: floors[Records], spare: s.free - floors[Records]/2*3}
	if g.refused > Records {
		d.spare = s.free - floors[Replication] // compaction may free the disk
	}
	if g.refused < classes && floors[g.refused] > 0 {
		// Only a part of the headroom: files take whole blocks, and directories may share a volume.
		d.allowance = min((s.free-floors[g.refused])/4, maxAllowance)
	}
	switch {
	case !g.released && (s.free < releaseBelow || reserve == 0):
		d.release, g.released, g.reserved = true, true, 0
	case size == 0 && g.refused == 0 && reserve > g.reserved && s.free-(reserve-g.reserved) >= 2*floors[Records]+releaseBelow:
		d.reserve, g.released, g.reserved = reserve, false, reserve
	}
	if g.refused > Records {
		d.shortfall = max(resumeAt(Records)-s.free, 0)
	}
	return d
}
