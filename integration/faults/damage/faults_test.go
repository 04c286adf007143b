package damage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These are byte offsets of fields in a record batch, and the size of its header.
const (
	batchLengthPos = 8
	batchEpochPos  = 12
	batchMagicPos  = 16
	batchBodyPos   = 21
	headerSize     = 61
)

// damagePartition damages a partition's files as its test case specifies.
func (s *testCluster) damagePartition(t *testing.T, p *partition) {
	c := p.testCase
	dir := func(broker int) string { return filepath.Join(s.Brokers[broker-1].Dir, p.name()) }
	segment := func(broker int, which string) string {
		if which == "dirty" { // the first that the cleaner has not reached
			return filepath.Join(dir(broker), fmt.Sprintf("%020d.log", readCheckpoint(s.Brokers[broker-1].Dir, cleanerOffsets)[p.name()]))
		}
		return pickFile(t, dir(broker), ".log", which)
	}
	which, kind, _ := strings.Cut(strings.Replace(c.file, ".", "-", 1), "-")
	switch {
	case c.file == twoSegments:
		s.damageLog(t, segment(victim, "middle"), c.fault, 0.5)
		s.damageLog(t, segment(2, "first"), c.fault, 0.5)
	case c.file == threeReplicasDamaged:
		s.damageLog(t, segment(3, "first"), c.fault, 0.5)
		fallthrough
	case c.file == twoBatches:
		s.damageLog(t, segment(victim, "middle"), c.fault, 0)
		s.damageLog(t, segment(2, "middle"), c.fault, 0.99)
	case c.file == partitionDir:
		s.damageDir(t, p.name(), c.fault)
	case c.file == epochFile || c.file == ledgerFile || c.file == topicIDFile:
		s.damageSmallFile(t, filepath.Join(p.name(), c.file), c.fault)
	case kind == "log":
		s.damageLog(t, segment(victim, which), c.fault, 0.5)
	case kind == "segment":
		s.damageSegment(t, segment(victim, which), c.fault)
	case c.file == ".snapshot": // a starting broker reads the newest snapshot
		s.damageFile(t, pickFile(t, dir(victim), c.file, "active"), c.fault)
	default:
		s.damageFile(t, pickFile(t, dir(victim), c.file, "middle"), c.fault)
	}
}

// pickFile returns the first, middle or last ("active") of the files with a suffix that are not
// empty.
func pickFile(t *testing.T, dir, suffix, which string) string {
	files, err := filepath.Glob(filepath.Join(dir, "*"+suffix))
	require.NoError(t, err)
	files = slices.DeleteFunc(files, func(path string) bool { return len(readFile(t, path)) == 0 })
	require.NotEmpty(t, files, "%s has no %s file", dir, suffix)
	if suffix == ".log" {
		require.GreaterOrEqual(t, len(files), 3, "segments in %s", dir)
	}
	return files[map[string]int{"first": 0, "middle": (len(files) - 1) / 2, "active": len(files) - 1}[which]]
}

func readFile(t *testing.T, path string) []byte {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return data
}

// overwrite changes a file in place, so that a process that has it open sees the change.
func overwrite(t *testing.T, path string, data []byte) {
	require.False(t, bytes.Equal(data, readFile(t, path)), "the fault does not change %s", path)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt(data, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(int64(len(data))))
}

// damageLog damages the batch of client records that lies at the given fraction of a segment's
// length.
func (s *testCluster) damageLog(t *testing.T, path, fault string, fraction float64) {
	data := readFile(t, path)
	var starts []int
	for at := 0; at < len(data); at += batchSize(data[at:]) {
		if isOldFormat(data[at:]) || data[at+batchBodyPos+1]&controlBit == 0 && batchSize(data[at:]) > headerSize {
			starts = append(starts, at)
		}
	}
	require.NotEmpty(t, starts, "batches in %s", path)
	at := starts[int(fraction*float64(len(starts)))]
	batch := data[at : at+batchSize(data[at:])]
	switch fault {
	case flipValue:
		batch[len(batch)-3] ^= 1
	case flipOffset:
		batch[batchLengthPos-1] ^= 2
	case flipLength:
		batch[batchEpochPos-1] ^= 16
	case flipEpoch:
		batch[batchMagicPos-1] ^= 1
	case flipMagic:
		batch[batchMagicPos] ^= 2 // changes the magic byte from 2 to 0, which is also a valid format
	case zeroed:
		from := max(0, at-100) // the range covers the end of one batch and the next batch's header
		clear(data[from:min(len(data), from+1024)])
	case truncated:
		data = data[:at+len(batch)/2]
	case restoredOlderCopy: // segments only grow, so an older copy is a prefix
		data = data[:at]
	case readError:
		s.badSectors.add(t, path, int64(at+len(batch)/2))
		return
	default:
		s.damageFile(t, path, fault)
		return
	}
	overwrite(t, path, data)
}

var entrySizes = map[string]int{".index": 8, ".timeindex": 12, ".txnindex": 34}

// damageFile damages a file without parsing it. It treats the file as plain bytes or, for an index,
// as entries of a fixed size.
func (s *testCluster) damageFile(t *testing.T, path, fault string) {
	data, entry := readFile(t, path), entrySizes[filepath.Ext(path)]
	switch fault {
	case flip:
		at := len(data) / 2
		if entry > 0 { // damage the middle entry's position, timestamp or first offset
			at = len(data)/entry/2*entry + map[int]int{8: 7, 12: 6, 34: 17}[entry]
		}
		data[at] ^= 4
	case zeroed:
		clear(data[:min(len(data), 4096)])
	case truncated:
		// Cut off at least two bytes, so that a text file loses more than its last newline.
		data = data[:min(len(data)/2|1, len(data)-2)]
	case restoredOlderCopy: // indexes only grow, so an older copy is a prefix
		data = data[:len(data)/entry/2*entry]
	case deleted:
		require.NoError(t, os.Remove(path))
		return
	case readError:
		s.badSectors.add(t, path, 0)
		return
	}
	overwrite(t, path, data)
}

// damageSegment deletes all files of a segment, or puts back what they held at about half its size.
func (s *testCluster) damageSegment(t *testing.T, log, fault string) {
	files, err := filepath.Glob(strings.TrimSuffix(log, ".log") + ".*")
	require.NoError(t, err)
	if fault == deleted {
		for _, path := range files {
			require.NoError(t, os.Remove(path))
		}
		return
	}
	s.damageLog(t, log, restoredOlderCopy, 0.5)
	data := readFile(t, log)
	base, end := segmentBase(t, log), segmentBase(t, log)
	for ; len(data) > 0; data = data[batchSize(data):] {
		end = endOffset(data)
	}
	for _, path := range files {
		size := entrySizes[filepath.Ext(path)]
		if size == 0 {
			continue
		}
		kept := 0
		for e := range slices.Chunk(readFile(t, path), size) {
			offset := base + int64(binary.BigEndian.Uint32(e[map[int]int{8: 0, 12: 8}[size]:]))
			if size == 34 {
				offset = int64(binary.BigEndian.Uint64(e[18:]))
			}
			if offset < end {
				kept += size
			}
		}
		require.NoError(t, os.Truncate(path, int64(kept)))
	}
}

// damageDir deletes a directory of the victim, or replaces it by its older copy.
func (s *testCluster) damageDir(t *testing.T, name, fault string) {
	path := filepath.Join(s.victim().Dir, name)
	// Move the directory aside instead of deleting it, because a running broker may be creating
	// files in it.
	aside := filepath.Join(t.TempDir(), "aside")
	require.NoError(t, os.Rename(path, aside))
	require.NoError(t, os.RemoveAll(aside))
	if fault == restoredOlderCopy {
		require.NoError(t, os.CopyFS(aside, os.DirFS(filepath.Join(s.olderCopy, name))))
		require.NoError(t, os.RemoveAll(path))
		require.NoError(t, os.Rename(aside, path))
	}
}

// damageSmallFile damages a text file; name is relative to the victim's log directory.
func (s *testCluster) damageSmallFile(t *testing.T, name, fault string) {
	path := filepath.Join(s.victim().Dir, name)
	switch {
	case fault == restoredOlderCopy:
		data, err := os.ReadFile(filepath.Join(s.olderCopy, name))
		if name == cleanerOffsets && os.IsNotExist(err) {
			data, err = []byte("0\n0\n"), nil
		}
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, data, 0o644))
	case fault == otherID:
		overwrite(t, path, []byte("version: 0\ntopic_id: AfCbXWjdQMKqwpP2LxO3OQ"))
	case fault != flip && fault != flipDown || name == cleanMarker || filepath.Base(name) == ledgerFile:
		s.damageFile(t, path, fault)
	case name == metaFile:
		overwrite(t, path, bytes.Replace(readFile(t, path), []byte("broker.id=1"), []byte("broker.id=5"), 1))
	case filepath.Base(name) == topicIDFile:
		data := readFile(t, path)
		at := bytes.LastIndexFunc(data[:len(data)-1], func(r rune) bool { return r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z' })
		data[at] ^= 0x20 // change a letter's case, so that the topic id stays valid base64
		overwrite(t, path, data)
	default:
		overwrite(t, path, flipNumbers(readFile(t, path), filepath.Base(name) == epochFile, fault == flip))
	}
}

// flipNumbers flips a bit of the offset in each entry of a checkpoint, or only in the second.
// The digit stays a digit if it can, so that the file still parses.
func flipNumbers(data []byte, onlySecond, up bool) []byte {
	lines := bytes.Split(bytes.TrimSuffix(data, []byte("\n")), []byte("\n"))[2:]
	if onlySecond {
		lines = lines[1:2]
	}
	for _, line := range lines {
		flipDigit(line[bytes.LastIndexByte(line, ' ')+1:], up)
	}
	return data
}

func flipDigit(number []byte, up bool) {
	for i, digit := range number {
		for _, bit := range []byte{1, 2, 4, 8} {
			if next := digit ^ bit; next <= '9' && next > digit == up {
				number[i] = next
				return
			}
		}
	}
	if up { // no single bit raises a 7 or a 9 to another digit
		number[0] ^= 0x40
	}
}
