package history

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// CompareReplicas compares the logs of one partition in the data directories of stopped brokers,
// batch by batch and byte for byte, leader epochs included. Where the segments begin may differ. It
// returns the faults.
func CompareReplicas(dirs []string, partition string) []string {
	var faults []string
	var first []byte
	for i, dir := range dirs {
		data, err := wholeLog(filepath.Join(dir, partition))
		if err != nil {
			return append(faults, fmt.Sprintf("%s: %v", partition, err))
		}
		if i == 0 {
			first = data
		} else if !bytes.Equal(first, data) {
			faults = append(faults, fmt.Sprintf("%s in %s and %s: %s", partition, dirs[0], dir, firstDifference(first, data)))
		}
	}
	return faults
}

// Verify runs commitlog.Verify on a partition's directory and returns the faults.
func Verify(dir, partition string) []string {
	problems, err := commitlog.Verify(vfs.OS, filepath.Join(dir, partition))
	if err != nil {
		return []string{err.Error()}
	}
	var faults []string
	for _, p := range problems {
		faults = append(faults, fmt.Sprintf("%s in %s: %v", partition, dir, p))
	}
	return faults
}

// wholeLog returns the concatenated segments of a partition.
func wholeLog(dir string) ([]byte, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	// The partition has no segment files before its first append.
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return nil, err
	}
	// Sorting by name sorts by offset, because the names are offsets with leading zeros.
	slices.Sort(segments)
	var all []byte
	for _, s := range segments {
		data, err := os.ReadFile(s)
		if err != nil {
			return nil, err
		}
		all = append(all, data...)
	}
	return all, nil
}

// firstDifference names the first batches in which two logs differ.
func firstDifference(a, b []byte) string {
	for {
		x, restA, errA := record.Next(a)
		y, restB, errB := record.Next(b)
		switch {
		case errA != nil && errB != nil:
			return fmt.Sprintf("what follows the last whole batch (%v, %v)", errA, errB)
		case errA != nil:
			return fmt.Sprintf("the first ends where the second has offset %d", y.BaseOffset())
		case errB != nil:
			return fmt.Sprintf("the second ends where the first has offset %d", x.BaseOffset())
		case !bytes.Equal(x, y):
			return fmt.Sprintf("offsets %d to %d of epoch %d, and %d to %d of epoch %d", x.BaseOffset(), x.LastOffset(),
				x.PartitionLeaderEpoch(), y.BaseOffset(), y.LastOffset(), y.PartitionLeaderEpoch())
		}
		a, b = restA, restB
	}
}
