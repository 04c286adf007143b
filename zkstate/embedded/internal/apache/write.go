package apache

import (
	"bufio"
	"fmt"
	"hash/adler32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/phrase"
	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/internal/dbfile"
	"barnabas/zkstate/embedded/proto"
)

// exportID is the database id in the header of an export. ZooKeeper writes -1, and never reads it.
const exportID = 0x4241524e41424153 // "BARNABAS" in ASCII

// Exportable returns the part of a state that Apache ZooKeeper can take over. ZooKeeper derives a
// session's password from its id, so only imported sessions can resume. The ephemeral nodes of
// other sessions are deleted under one new zxid, so that clients' watches fire. With nextZxid, the
// zxid advances even if there is nothing to delete.
func Exportable(st core.State, nextZxid bool) core.State {
	t := newTree()
	for _, n := range st.Nodes {
		t.put(&n)
	}
	t.addSystemNodes()
	for _, s := range st.Sessions {
		if _, imported := slices.BinarySearch(st.ImportedSessions, s.ID); imported {
			t.sessions[s.ID] = s.TimeoutMs
		}
	}
	if t.removeOrphans(st.Zxid+1) > 0 || nextZxid {
		st.Zxid++
	}
	return t.state(st.Zxid)
}

// Write replaces Apache ZooKeeper's files with one snapshot of st, which must come from Exportable,
// and returns the snapshot's path. The older files are moved aside, since a leader would send their
// transactions to its followers. The fence file keeps ZooKeeper from starting until Write has
// finished.
func Write(f Files, st core.State, log *logrus.Entry) (path string, err error) {
	if err := f.Fence(); err != nil {
		return "", err
	}
	aside, err := f.setAside("before-export-" + time.Now().UTC().Format("20060102T150405.000Z"))
	if err != nil {
		return "", err
	}
	for _, dir := range aside {
		log.Infof("Moved Apache ZooKeeper's outdated files to %s", dir)
	}
	path = filepath.Join(f.SnapshotDir, fmt.Sprintf("snapshot.%x", st.Zxid))
	err = writeAtomically(path, func(file *os.File) error {
		return writeSnapshot(file, st, func(nodes int) { log.Infof("Wrote %d of %d znodes", nodes, len(st.Nodes)) })
	})
	if err != nil {
		return "", err
	}
	var containers, ttls int
	for _, n := range st.Nodes {
		if n.Meta.Owner == containerOwner {
			containers++
		} else if ownerHasPrefix(n.Meta.Owner, ttlPrefix) {
			ttls++
		}
	}
	if ttls > 0 {
		log.Warnf("%s a TTL: without extendedTypesEnabled=true, Apache ZooKeeper deletes them at its start", phrase.CountAs(ttls, "znode has", "znodes have"))
	}
	if containers > 0 {
		log.Warnf("%s Apache ZooKeeper 3.5 or later", phrase.CountAs(containers, "znode is a container, which needs", "znodes are containers, which need"))
	}
	return path, dbfile.Remove(f.FencePath())
}

func writeSnapshot(file io.Writer, st core.State, progress func(nodes int)) error {
	sum := adler32.New()
	w := bufio.NewWriterSize(io.MultiWriter(file, sum), 64<<10) // Flush reports the first error
	b := proto.AppendInt64(proto.AppendInt32(proto.AppendInt32(nil, snapshotMagic), formatVersion), exportID)
	b = proto.AppendInt32(b, int32(len(st.Sessions)))
	for _, s := range st.Sessions {
		b = proto.AppendInt32(proto.AppendInt64(b, s.ID), int32(s.TimeoutMs))
	}

	var table []byte
	ids, aclOf := map[string]int64{}, make([]int64, len(st.Nodes))
	for i, n := range st.Nodes {
		acl := proto.AppendACLs(nil, n.ACL)
		if ids[string(acl)] == 0 {
			id := int64(len(ids) + 1)
			ids[string(acl)], table = id, append(proto.AppendInt64(table, id), acl...)
		}
		aclOf[i] = ids[string(acl)]
	}
	_, _ = w.Write(append(proto.AppendInt32(b, int32(len(ids))), table...))

	for i, n := range st.Nodes {
		b = proto.AppendBuffer(proto.AppendString(b[:0], storedPath(n.Path)), n.Data)
		m := n.Meta
		for _, v := range []int64{aclOf[i], m.Czxid, m.Mzxid, m.Ctime, m.Mtime} {
			b = proto.AppendInt64(b, v)
		}
		for _, v := range []int32{m.Version, m.Creates, m.ACLVersion} {
			b = proto.AppendInt32(b, v)
		}
		_, _ = w.Write(proto.AppendInt64(proto.AppendInt64(b, m.Owner), m.Pzxid))
		if (i+1)%progressEvery == 0 {
			progress(i + 1)
		}
	}
	_, _ = w.WriteString(sealEnd)
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := file.Write(append(proto.AppendInt64(nil, int64(sum.Sum32())), sealEnd...))
	return err
}
