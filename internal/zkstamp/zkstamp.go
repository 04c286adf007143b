// Package zkstamp tells whether ZooKeeper's data is older than a broker's logs.
//
// Each broker counts up a number, its stamp, first in a znode and then in its log directories. So
// the znode is never below the files, unless ZooKeeper has lost writes: it was emptied, restored
// from a backup, or is another one. That one comparison covers epochs, ISRs, assignments, topic ids,
// configs and pending deletions alike.
//
// Zxids, epochs and znode versions could not do that: after a restore they rise again, as soon as
// any broker or tool writes. A stamp is raised only by its own broker, after the comparison. It is
// ordinary znode data, so it survives an import or export, and Kafka leaves it alone.
package zkstamp

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"barnabas/broker/vfs"
	"barnabas/zkstate"
)

const (
	// File has no leading dot, so that a shell's * copies and removes it with the logs.
	File = "barnabas-zookeeper-stamp"
	// Dir is the parent of the brokers' znodes.
	Dir = "/cluster/barnabas_stamps"

	version = 1
)

// ErrBehind is wrapped by the errors of Verify.
var ErrBehind = errors.New("ZooKeeper's data is older than this broker's logs")

// Stamp is the content of a broker's znode, and of the file in each of its log directories.
type Stamp struct {
	Cluster string `json:"cluster"`
	Broker  int32  `json:"broker"`
	Count   int64  `json:"count"`
}

// Path returns the znode of a broker's stamp.
func Path(broker int32) string { return Dir + "/" + strconv.Itoa(int(broker)) }

// IsIn reports whether the data of a broker's znode is s or a later stamp.
func (s Stamp) IsIn(znode []byte) bool {
	stored, _ := Decode(znode)
	return stored.Cluster == s.Cluster && stored.Count >= s.Count
}

// Next returns the stamp that follows both s and the data of its znode. The znode is ahead after a
// crash between the two writes, and after a disk was replaced.
func (s Stamp) Next(znode []byte) Stamp {
	stored, _ := Decode(znode)
	s.Count = max(s.Count, stored.Count) + 1
	return s
}

// Highest returns the highest of the stamps of each cluster and broker id, in order of appearance.
func Highest(stamps []Stamp) (highest []Stamp) {
	at := map[Stamp]int{}
	for _, s := range stamps {
		owner := Stamp{Cluster: s.Cluster, Broker: s.Broker}
		if i, found := at[owner]; found {
			highest[i].Count = max(highest[i].Count, s.Count)
		} else {
			at[owner], highest = len(highest), append(highest, s)
		}
	}
	return highest
}

// Verify returns ErrBehind if ZooKeeper lacks one of the stamps. read returns nil for a missing
// znode. It must use a server that has caught up with its leader since the stamps were read.
func Verify(stamps []Stamp, read func(path string) ([]byte, error)) error {
	for _, s := range stamps {
		znode, err := read(Path(s.Broker))
		if err != nil {
			return err
		}
		if s.IsIn(znode) {
			continue
		}
		id, errRead := read(zkstate.ClusterIDPath)
		cluster, err := zkstate.DecodeClusterID(id)
		switch {
		case errRead != nil: // the cluster id only improves the message
		case len(id) == 0:
			return fmt.Errorf("%w: they belong to cluster %s, and ZooKeeper has no cluster id", ErrBehind, s.Cluster)
		case err != nil:
			return fmt.Errorf("%w: %w", ErrBehind, err)
		case cluster != s.Cluster:
			return fmt.Errorf("%w: they belong to cluster %s, and ZooKeeper has cluster id %s", ErrBehind, s.Cluster, cluster)
		}
		stored, _ := Decode(znode)
		return fmt.Errorf("%w: the broker has written stamp %d to %s, and ZooKeeper has %d", ErrBehind, s.Count, Path(s.Broker), stored.Count)
	}
	return nil
}

// encoded has a checksum, because a damaged digit would otherwise keep a broker from starting.
type encoded struct {
	Version int `json:"version"`
	Stamp
	CRC uint32 `json:"crc"`
}

func (s Stamp) checksum() uint32 {
	return crc32.ChecksumIEEE(fmt.Appendf(nil, "%s %d %d", s.Cluster, s.Broker, s.Count))
}

// Encode returns the data of the znode and the file.
func (s Stamp) Encode() []byte {
	data, _ := json.Marshal(encoded{version, s, s.checksum()}) // strings and numbers always encode
	return data
}

// Decode parses what Encode returns. With an error, the stamp is zero.
func Decode(data []byte) (Stamp, error) {
	var e encoded
	switch err := json.Unmarshal(data, &e); {
	case err != nil:
		return Stamp{}, err
	case e.Version != version:
		return Stamp{}, fmt.Errorf("unknown version %d", e.Version)
	case e.CRC != e.checksum():
		return Stamp{}, errors.New("wrong checksum")
	}
	return e.Stamp, nil
}

// The file holds the stamp twice, in lines of one sector each, which are overwritten one after the
// other. So a power cut leaves one intact, and a full disk needs no space for the next stamp.
const (
	copies    = 2
	lineBytes = 512
)

// Read returns the stamp of a log directory. found is false if there is none, and with an error.
func Read(disk vfs.FS, dir string) (s Stamp, found bool, err error) {
	f, err := disk.OpenFile(filepath.Join(dir, File), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return s, false, nil
	}
	if err != nil {
		return s, false, err
	}
	defer f.Close()
	for at := int64(0); at < min(f.Size(), copies*lineBytes); at += lineBytes {
		line := make([]byte, min(f.Size()-at, lineBytes))
		n, errRead := f.ReadAt(line, at)
		if s, err = Decode(line[:n]); err == nil {
			return s, true, nil
		}
		err = fmt.Errorf("%s: %w", f.Name(), cmp.Or(errRead, err))
	}
	return s, false, err
}

// Write durably replaces the stamp of a log directory. ZooKeeper must have acknowledged it.
func Write(disk vfs.FS, dir string, s Stamp) error {
	f, err := disk.OpenFile(filepath.Join(dir, File), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	created, line := f.Size() == 0, fmt.Appendf(nil, "%-*s\n", lineBytes-1, s.Encode())
	for i := int64(0); i < copies && err == nil; i++ {
		if _, err = f.WriteAt(line, i*lineBytes); err == nil {
			err = f.Sync()
		}
	}
	if err = errors.Join(err, f.Close()); err != nil || !created {
		return err
	}
	return disk.SyncDir(dir)
}
