package identity

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/sirupsen/logrus"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
)

// RepairMeta rewrites a directory's meta.properties if the file does not hold id. fault says what
// was wrong with the file, and is nil if it was correct. The caller must know that the directory
// belongs to this broker.
func RepairMeta(fs vfs.FS, dir string, id Identity) (fault, err error) {
	meta, found, fault := commitlog.ReadMeta(fs, dir)
	path := filepath.Join(dir, "meta.properties")
	switch corrupt := new(*commitlog.CorruptionError); {
	case errors.As(fault, corrupt):
	case fault != nil:
		return nil, fault
	case !found:
		fault = fmt.Errorf("%s is missing", path)
	case meta.Version != 0 || !meta.HasBrokerID || meta.BrokerID != id.BrokerID || meta.ClusterID != id.ClusterID:
		fault = fmt.Errorf("%s does not have broker.id=%d and cluster.id=%s", path, id.BrokerID, id.ClusterID)
	default:
		return nil, nil
	}
	meta.Version, meta.BrokerID, meta.HasBrokerID, meta.ClusterID = 0, id.BrokerID, true, id.ClusterID
	return fault, commitlog.WriteMeta(fs, dir, meta)
}

// RepairUsedDirs repairs meta.properties in the online directories that have logs. Startup has
// already refused any directory of another broker, so a bad file was damaged since then, and would
// fail the next startup.
func RepairUsedDirs(fs vfs.FS, logs *commitlog.Manager, id Identity, log *logrus.Entry) (errs error) {
	used := map[string]bool{}
	for _, l := range logs.All() {
		used[l.ParentDir()] = true
	}
	for _, dir := range logs.Dirs() {
		if dir.Err != nil || !used[dir.Path] {
			continue
		}
		fault, err := RepairMeta(fs, dir.Path, id)
		if fault != nil {
			log.WithField("dir", dir.Path).Warnf("Rebuilding meta.properties: %v", fault)
		}
		errs = errors.Join(errs, err)
	}
	return errs
}
