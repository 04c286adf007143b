package identity

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	"barnabas/config"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// Identity holds a broker's id and its cluster id. ZooKeeper, the config and the meta.properties of
// every log directory must agree on both. Otherwise the broker refuses to start, since it would
// serve another broker's or cluster's data.
type Identity struct {
	BrokerID  int32
	ClusterID string
}

// newClusterID returns an id in Kafka's format: 16 random bytes in URL-safe base64. It never starts
// with a dash, which command-line tools would parse as an option.
func newClusterID() string {
	for {
		var id [16]byte
		_, _ = rand.Read(id[:]) // rand.Read never fails
		if text := base64.RawURLEncoding.EncodeToString(id[:]); !strings.HasPrefix(text, "-") {
			return text
		}
	}
}

// Establish reads and validates the identity, and generates the ids that are missing. An unreadable
// directory is skipped; the log manager takes it offline.
func Establish(ctx context.Context, zk *zkstate.Client, v *config.Values, fs vfs.FS) (Identity, error) {
	clusterID, err := zk.JoinCluster(ctx, newClusterID())
	if err != nil {
		return Identity{}, err
	}
	id, err := Stored(v, fs, clusterID)
	if err != nil || id.BrokerID >= 0 {
		return id, err
	}
	next, err := zk.NextBrokerSequence(ctx)
	if err != nil {
		return Identity{}, fmt.Errorf("generating a broker id: %w", err)
	}
	id.BrokerID = int32(v.Int("reserved.broker.max.id")) + next
	return id, nil
}

// Stored validates the identity in the config and the log directories, and writes nothing. The
// broker id is -1 if it has to be generated. An empty clusterID is not compared.
func Stored(v *config.Values, fs vfs.FS, clusterID string) (Identity, error) {
	id := Identity{BrokerID: int32(v.Int("broker.id")), ClusterID: clusterID}
	storedID, storedIn := int32(-1), ""
	for _, dir := range v.LogDirs() {
		meta, found, err := commitlog.ReadMeta(fs, dir)
		if err != nil || !found {
			continue
		}
		if meta.Version != 0 {
			return Identity{}, fmt.Errorf("%s/meta.properties has version %d: the directory belongs to a broker in KRaft "+
				"mode, and this one runs on ZooKeeper; give it another log.dirs", dir, meta.Version)
		}
		if meta.ClusterID != "" && clusterID != "" && meta.ClusterID != clusterID {
			return Identity{}, fmt.Errorf("%s belongs to cluster %s (its meta.properties), but ZooKeeper at %s has "+
				"cluster id %s; correct zookeeper.connect, or give this broker another log.dirs. If ZooKeeper's data is lost, "+
				"run 'barnabas recover'",
				dir, meta.ClusterID, v.String("zookeeper.connect"), clusterID)
		}
		if !meta.HasBrokerID {
			continue
		}
		if storedIn != "" && meta.BrokerID != storedID {
			return Identity{}, fmt.Errorf("%s belongs to broker %d and %s to broker %d (their meta.properties); all "+
				"log.dirs must have the same broker.id", storedIn, storedID, dir, meta.BrokerID)
		}
		storedID, storedIn = meta.BrokerID, dir
	}
	switch {
	case storedIn == "":
	case id.BrokerID < 0:
		id.BrokerID = storedID
	case id.BrokerID != storedID:
		return Identity{}, fmt.Errorf("broker.id is %d in the configuration, but %s belongs to broker %d (its "+
			"meta.properties); use broker.id=%d, or give this broker another log.dirs", id.BrokerID, storedIn, storedID, storedID)
	}
	return id, nil
}

// WriteMeta stores the identity in every online log directory that does not have it yet.
func WriteMeta(fs vfs.FS, dirs []commitlog.DirInfo, id Identity) error {
	for _, dir := range dirs {
		if dir.Err != nil {
			continue
		}
		meta, found, err := commitlog.ReadMeta(fs, dir.Path)
		if err != nil {
			return err
		}
		if found && meta.HasBrokerID && meta.ClusterID == id.ClusterID {
			continue
		}
		meta.Version, meta.BrokerID, meta.HasBrokerID, meta.ClusterID = 0, id.BrokerID, true, id.ClusterID
		if err := commitlog.WriteMeta(fs, dir.Path, meta); err != nil {
			return err
		}
	}
	return nil
}
