// Package zkstamp tells whether ZooKeeper's data is older than a broker's logs.
//
// Each broker counts up a number, its stamp, first in a znode and then in its log directories. So
// the znode is never below the files, unless ZooKeeper has lost writes: it was emptied, restored
// from a backup, or is another one. The files also name the first stamp after the last change that
// the logs depend on (needs.go). A znode that has reached that one has missed nothing that matters.
//
// Zxids, epochs and znode versions could not do that: after a restore they rise again, as soon as
// any broker or tool writes. A stamp is raised only by its own broker, after the comparison. It is
// ordinary znode data, so it survives an import or export, and Kafka leaves it alone.
package zkstamp

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"

	"barnabas/zkstate"
)

const (
	// File has no leading dot, so that a shell's * copies and removes it with the logs.
	File = "barnabas-zookeeper-stamp"
	// Dir is the parent of the brokers' znodes.
	Dir = "/cluster/barnabas_stamps"

	version = 1
)

// ErrBehind is wrapped by the errors of Compare and Verify.
var ErrBehind = errors.New("ZooKeeper's data is older than this broker's logs")

// Stamp is the content of a broker's znode.
type Stamp struct {
	Cluster string `json:"cluster"`
	Broker  int32  `json:"broker"`
	Count   int64  `json:"count"`
	// LeftOut is set by a recovery that had no report of the broker. Only its last stamp will do then.
	LeftOut bool `json:"left_out,omitempty"`
}

// Path returns the znode of a broker's stamp.
func Path(broker int32) string { return Dir + "/" + strconv.Itoa(int(broker)) }

// IsIn reports whether the data of a broker's znode is s or a later stamp.
func (s Stamp) IsIn(znode []byte) bool {
	stored, _ := Decode(znode)
	return stored.Cluster == s.Cluster && stored.Count >= s.Count
}

// Compare returns ZooKeeper's stamp, which is zero if it has none of this cluster. The error is
// ErrBehind if that is below the needed one. read returns nil for a missing znode. It must use a
// server that has caught up with its leader since the copy was read.
func (c Copy) Compare(read func(path string) ([]byte, error)) (Stamp, error) {
	znode, err := read(Path(c.Broker))
	if err != nil {
		return Stamp{}, err
	}
	stored, _ := Decode(znode)
	if stored.Cluster != c.Cluster {
		stored = Stamp{}
	} else if stored.Count >= c.Count || stored.Count >= c.Needed && !stored.LeftOut {
		return stored, nil
	}
	id, errRead := read(zkstate.ClusterIDPath)
	cluster, err := zkstate.DecodeClusterID(id)
	switch {
	case errRead != nil: // the cluster id only improves the message
	case len(id) == 0:
		return stored, fmt.Errorf("%w: they belong to cluster %s, and ZooKeeper has no cluster id", ErrBehind, c.Cluster)
	case err != nil:
		return stored, fmt.Errorf("%w: %w", ErrBehind, err)
	case cluster != c.Cluster:
		return stored, fmt.Errorf("%w: they belong to cluster %s, and ZooKeeper has cluster id %s", ErrBehind, c.Cluster, cluster)
	}
	err = fmt.Errorf("%w: the broker has written stamp %d to %s, and ZooKeeper has %d", ErrBehind, c.Count, Path(c.Broker), stored.Count)
	switch {
	case stored.LeftOut:
		err = fmt.Errorf("%w; it was recovered without this broker", err)
	case c.Definitions != 0:
		err = fmt.Errorf("%w; topics, configs, ACLs, leaders or ISRs have changed in between", err)
	}
	return stored, err
}

// Verify is Compare for a running broker, which needs its last stamps: it has epochs and znode
// versions in memory.
func Verify(stamps []Stamp, read func(path string) ([]byte, error)) error {
	for _, s := range stamps {
		if _, err := (Copy{Stamp: s, Needed: s.Count}).Compare(read); err != nil {
			return err
		}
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

// Encode returns the data of the znode.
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
