package identity

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"barnabas/zkstate"
)

// A killed broker's ZooKeeper session keeps its registration alive until the session times out.
// Until then its partitions have no leader and it cannot register again. So a registered broker
// saves its session key in each log directory, and the next process on that directory closes the
// session first (session_files.go).
//
// Closing the session of a live broker would cost it its leaderships, so a record is used only if
// all of these match:
//
//   - lock: the device and inode of the file that the record's writer had locked. The writer holds
//     that lock as long as it lives, so holding the lock of the same file proves that the writer is
//     dead. A copied directory has a different lock file. So does a directory whose lock file was
//     deleted, since an inode is not reused while the file is open. A moved directory keeps its
//     lock file.
//   - boot: the kernel's boot id, which containers on one machine share. Inodes identify a file
//     only within one boot of one kernel. They prove nothing on a cloned disk in another machine,
//     or after a reboot.
//   - broker and cluster: the broker id and the cluster id.
//   - owner: the session owns this broker's registration. A stale record, as after Apache Kafka ran
//     on the directory, names an expired session. Without a registration there is nothing to close.
//
// On any mismatch the start waits for the session timeout, which is always safe. Two cases are not
// covered: machines restored from one memory image, which share a boot id, with clones of one disk;
// and a file system that grants one lock to two processes of one machine. In both, two brokers
// already share an identity or are about to.

// sessionRecord is the content of a session file.
type sessionRecord struct {
	boot    string // the kernel's boot id
	lock    string // identifies the file that the writer had locked (vfs.Lock)
	broker  int32
	cluster string
	key     zkstate.SessionKey
}

// startingProcess is what a starting broker compares a record with.
type startingProcess struct {
	boot    string
	lock    string
	broker  int32
	cluster string
	owner   int64 // session that owns this broker's registration; 0: none
}

// isOfPreviousProcess reports whether the record was written by this broker's previous process,
// that process is dead, and its session still owns the broker's registration.
func (n sessionRecord) isOfPreviousProcess(v startingProcess) bool {
	return v.boot != "" && n.boot == v.boot &&
		v.lock != "" && n.lock == v.lock &&
		n.broker == v.broker && n.cluster == v.cluster &&
		v.owner != 0 && n.key.ID == v.owner
}

const (
	recordVersion  = 1
	maxRecordBytes = 4096
)

// recordJSON is the stored form of a sessionRecord. The session id is in hexadecimal, as
// ZooKeeper's tools print it.
type recordJSON struct {
	Version  int    `json:"version"`
	Boot     string `json:"boot"`
	Lock     string `json:"lock"`
	Broker   int32  `json:"broker"`
	Cluster  string `json:"cluster"`
	Session  string `json:"session"`
	Password string `json:"password"`
}

func (n sessionRecord) encode() ([]byte, error) {
	return json.Marshal(recordJSON{Version: recordVersion, Boot: n.boot, Lock: n.lock, Broker: n.broker, Cluster: n.cluster,
		Session: fmt.Sprintf("0x%x", uint64(n.key.ID)), Password: hex.EncodeToString(n.key.Password)})
}

func decodeSessionRecord(data []byte) (sessionRecord, error) {
	var j recordJSON
	if err := json.Unmarshal(data, &j); err != nil {
		return sessionRecord{}, err
	}
	if j.Version != recordVersion {
		return sessionRecord{}, fmt.Errorf("unknown version %d", j.Version)
	}
	id, err := strconv.ParseUint(j.Session, 0, 64)
	if err != nil {
		return sessionRecord{}, err
	}
	password, err := hex.DecodeString(j.Password)
	if err != nil {
		// err is not wrapped, since it would quote the password.
		return sessionRecord{}, errors.New("the session password is not hexadecimal")
	}
	return sessionRecord{boot: j.Boot, lock: j.Lock, broker: j.Broker, cluster: j.Cluster, key: zkstate.SessionKey{ID: int64(id), Password: password}}, nil
}
