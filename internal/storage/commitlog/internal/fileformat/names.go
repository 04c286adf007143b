// Package fileformat names, encodes and parses the files of a log directory. It works on bytes and
// does no I/O. The FORMAT.md of package commitlog describes the files. Formats with logic of their
// own are in packages segmentindex, leaderepoch, producerstate and damagelist.
package fileformat

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Names of files and directories. File systems limit a name to 255 bytes, so the topic name is
// shortened where a suffix would not fit (BR-013).

// Suffixes of a segment's files.
const (
	LogSuffix       = ".log"
	IndexSuffix     = ".index"
	TimeIndexSuffix = ".timeindex"
	TxnIndexSuffix  = ".txnindex"
	SnapshotSuffix  = ".snapshot"
)

// Suffixes that are added to a file's name during an operation.
const (
	DeletedSuffix   = ".deleted"
	SwapSuffix      = ".swap"
	CleanedSuffix   = ".cleaned"
	TemporarySuffix = ".tmp"
)

// Files in a log directory.
const (
	RecoveryPointFile = "recovery-point-offset-checkpoint"
	StartOffsetFile   = "log-start-offset-checkpoint"
	HighWatermarkFile = "replication-offset-checkpoint"
	CleanerOffsetFile = "cleaner-offset-checkpoint"
	MetaFile          = "meta.properties"
	CleanShutdownFile = ".kafka_cleanshutdown"
	LockFile          = ".lock"
)

// Files in a partition's directory, besides those of its segments.
const (
	EpochFile             = "leader-epoch-checkpoint"
	PartitionMetadataFile = "partition.metadata"
	LedgerFile            = "ledger"
	SegmentListFile       = "segments"           // the ledger of release 1.1.0, with segments only
	CompactedFile         = "compacted-segments" // of release 1.0.0
	DamageFile            = "damage"
	PurgesFile            = "purges"
	ArrivalsFile          = "arrivals"
	TieredFile            = "tiered"
	TopicIDCopyFile       = "topic-id" // of release 1.1.0
)

// MarkersOf returns the names of two empty files without which a ledger is void. Kafka deletes the
// first when it loads a log, and a release that does not know the ledger deletes the second.
func MarkersOf(ledger string) [2]string {
	return [...]string{"." + ledger + DeletedSuffix, "." + ledger + TemporarySuffix}
}

// SegmentSuffixes lists the suffixes of the files that a segment may have.
var SegmentSuffixes = [...]string{LogSuffix, IndexSuffix, TimeIndexSuffix, TxnIndexSuffix}

// FileName names a segment's file: the base offset in 20 digits and the suffix.
func FileName(base int64, suffix string) string {
	var digits [20]byte
	for i := len(digits) - 1; i >= 0; i-- {
		digits[i] = byte('0' + base%10)
		base /= 10
	}
	return string(digits[:]) + suffix
}

// ParseFileName splits the name of a segment's file into base offset and suffix. The suffix
// includes any further one, such as .deleted.
func ParseFileName(name string) (base int64, suffix string, ok bool) {
	digits, rest, found := strings.Cut(name, ".")
	if !found || digits == "" {
		return 0, "", false
	}
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, "", false
		}
	}
	base, err := strconv.ParseInt(digits, 10, 64)
	return base, "." + rest, err == nil
}

// DirState is the state of a replica, as encoded in the name of its directory.
type DirState int8

// The states of a replica's directory.
const (
	CurrentDir DirState = iota
	FutureDir           // a future replica, which will replace the one in another log directory
	DeletedDir          // scheduled for deletion
	StrayDir            // a stray replica: the cluster does not assign it to this broker
)

var dirSuffix = [...]string{CurrentDir: "", FutureDir: "-future", DeletedDir: "-delete", StrayDir: "-stray"}

const maxNameBytes = 255

// DirName returns the name of a partition's directory. In all states but CurrentDir, the name
// contains a unique id. If the name would be too long, the topic name is shortened. A future
// replica needs the whole topic name, so its id is shortened instead, and DirName fails if even
// that is not enough.
func DirName(topic string, partition int32, state DirState) (string, error) {
	number := "-" + strconv.Itoa(int(partition))
	if state == CurrentDir {
		return topic + number, nil
	}
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails: see crypto/rand
	id := hex.EncodeToString(random[:])
	available := maxNameBytes - len(number+".") - len(dirSuffix[state])
	if state == FutureDir {
		if available-len(topic) < 1 {
			return "", fmt.Errorf("the name of %s is too long for a second replica on this broker", topic+number)
		}
		id = id[:min(len(id), available-len(topic))]
	} else {
		topic = topic[:min(len(topic), available-len(id))]
	}
	return topic + number + "." + id + dirSuffix[state], nil
}

var suffixedDir = regexp.MustCompile(`^(\S+)-(\S+)\.(\S+)-(delete|future|stray)$`)

// ParseDirName returns the partition and state that a directory name encodes. The topic name of a
// deleted or stray replica may be shortened.
func ParseDirName(name string) (topic string, partition int32, state DirState, ok bool) {
	state = CurrentDir
	for s := FutureDir; s <= StrayDir; s++ {
		if strings.HasSuffix(name, dirSuffix[s]) {
			if !suffixedDir.MatchString(name) {
				return "", 0, 0, false
			}
			state = s
			name = name[:strings.LastIndexByte(name, '.')]
			break
		}
	}
	dash := strings.LastIndexByte(name, '-')
	if dash < 1 {
		return "", 0, 0, false
	}
	p, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if err != nil || p < 0 {
		return "", 0, 0, false
	}
	return name[:dash], int32(p), state, true
}
