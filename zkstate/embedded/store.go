package embedded

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"go.etcd.io/bbolt"

	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/internal/dbfile"
	"barnabas/zkstate/embedded/proto"
	"barnabas/zkstate/embedded/quorum"
)

// The store's file; FORMAT.md describes it. A node's metadata and data are in separate buckets, so
// that creating a child rewrites only a few bytes of the parent, however large its data is.
const (
	storeFile   = "embedded-zookeeper.db"
	storeFormat = 1
	secretBytes = 16
)

var (
	bucketMeta, bucketStat, bucketData, bucketSessions = []byte("meta"), []byte("stat"), []byte("data"), []byte("sessions")
	keyFormat, keyZxid, keySecret                      = []byte("format"), []byte("zxid"), []byte("secret")
	keyImportedSessions, keyTransfer                   = []byte("imported-sessions"), []byte("transfer")
)

// store is the durable copy of the core's state.
type store struct {
	file   *dbfile.File
	secret []byte
	zxid   atomic.Int64 // the zxid of the last write, for the four-letter commands

	transfer importExportRecord // the import and export record, as read when the store was opened
	onWrite  func(zxid int64)   // if set, called before each write
}

// openStore opens or creates the store in dir, and reads all of it.
func openStore(dir string, opt dbfile.Options) (*store, core.State, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, core.State{}, err
	}
	path := filepath.Join(dir, storeFile)
	file, err := dbfile.Open(path, opt)
	if err != nil {
		return nil, core.State{}, err
	}
	s := &store{file: file}
	st, err := s.load(opt.Accept)
	if err != nil {
		_ = file.Close()
		return nil, core.State{}, fmt.Errorf("read %s: %w", path, err)
	}
	return s, st, nil
}

func (s *store) close() error { return s.file.Close() }

// load reads the whole state. If the store is new, it first generates the secret for session
// passwords.
func (s *store) load(leaveEnsemble bool) (core.State, error) {
	if s.file.Empty() {
		secret := make([]byte, secretBytes)
		_, _ = rand.Read(secret) // never fails
		err := s.file.Update(func(tx *bbolt.Tx) error {
			return errors.Join(s.file.Put(tx, bucketMeta, keyFormat, []byte{storeFormat}),
				s.file.Put(tx, bucketMeta, keySecret, secret), s.write(tx, core.Changes{}))
		})
		if err != nil {
			return core.State{}, err
		}
	}
	if leaveEnsemble {
		if err := quorum.Leave(s.file, s); err != nil {
			return core.State{}, err
		}
	}
	st, err := s.state()
	s.zxid.Store(st.Zxid)
	if err == nil {
		s.transfer, err = s.readTransfer()
	}
	// The file had no current checksums, so verify the tree's invariants instead.
	if err == nil && !s.file.Verified() {
		if _, err := core.New(core.Options{}, st, core.Now{}); err != nil {
			return st, s.file.Fail(err)
		}
	}
	return st, err
}

// state reads the whole stored state, and verifies its checksums.
func (s *store) state() (st core.State, err error) {
	err = s.file.View(func(tx *bbolt.Tx) (err error) {
		st, s.secret, err = s.read(tx)
		return err
	})
	return st, err
}

func (s *store) read(tx *bbolt.Tx) (st core.State, secret []byte, err error) {
	meta := map[string][]byte{}
	if err := s.file.Scan(tx, bucketMeta, func(key, value []byte) error {
		meta[string(key)] = bytes.Clone(value)
		return nil
	}); err != nil {
		return st, nil, err
	}
	format, zxid, secret := meta[string(keyFormat)], meta[string(keyZxid)], meta[string(keySecret)]
	if len(format) == 1 && format[0] != storeFormat { // a later release's format, not damage
		return st, nil, fmt.Errorf("format %v is not %d", format, storeFormat)
	}
	imported := meta[string(keyImportedSessions)]
	if len(format) != 1 || len(zxid) != 8 || len(secret) != secretBytes || len(imported)%8 != 0 {
		return st, nil, s.file.Fail(errors.New("damaged bucket meta"))
	}
	st.Zxid = int64(binary.BigEndian.Uint64(zxid))
	for id := range slices.Chunk(imported, 8) {
		st.ImportedSessions = append(st.ImportedSessions, int64(binary.BigEndian.Uint64(id)))
	}
	if st.Nodes, err = s.readNodes(tx); err == nil {
		err = s.file.Scan(tx, bucketSessions, func(id, timeout []byte) error {
			if len(id) != 8 || len(timeout) != 8 {
				return fmt.Errorf("damaged session %x", id)
			}
			st.Sessions = append(st.Sessions, core.SessionRecord{
				ID: int64(binary.BigEndian.Uint64(id)), TimeoutMs: int64(binary.BigEndian.Uint64(timeout)),
			})
			return nil
		})
	}
	if err != nil {
		return core.State{}, nil, s.file.Fail(err)
	}
	return st, secret, nil
}

// readNodes combines each node's entries in the buckets "stat" and "data", which are both keyed by
// path.
func (s *store) readNodes(tx *bbolt.Tx) (nodes []core.NodeRecord, err error) {
	if err := s.file.Scan(tx, bucketStat, func(path, value []byte) error {
		rec, err := decodeNode(string(path), value, []byte{0})
		nodes = append(nodes, rec)
		return err
	}); err != nil {
		return nil, err
	}
	rest := nodes
	err = s.file.Scan(tx, bucketData, func(path, value []byte) (err error) {
		if len(rest) == 0 || rest[0].Path != string(path) {
			return fmt.Errorf("the data of node %q has no matching metadata", path)
		}
		rest[0].Data, err = decodeData(rest[0].Path, value)
		rest = rest[1:]
		return err
	})
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("the data of node %q is missing", rest[0].Path)
	}
	return nodes, err
}

// commit makes changes durable, all or none; it returns after the sync.
func (s *store) commit(ch core.Changes) error {
	return s.file.Update(func(tx *bbolt.Tx) error { return s.write(tx, ch) })
}

// write applies changes to the store within the transaction tx.
func (s *store) write(tx *bbolt.Tx, ch core.Changes) error {
	f := s.file
	if s.onWrite != nil {
		s.onWrite(ch.Zxid)
	}
	if err := f.Put(tx, bucketMeta, keyZxid, proto.AppendInt64(nil, ch.Zxid)); err != nil {
		return err
	}
	for _, n := range ch.Nodes {
		if err := f.Put(tx, bucketStat, []byte(n.Path), appendNode(nil, n)); err != nil {
			return fmt.Errorf("node %q: %w", n.Path, err)
		}
		if !n.HasData {
			continue
		}
		if err := f.Put(tx, bucketData, []byte(n.Path), appendData(nil, n.Data)); err != nil {
			return fmt.Errorf("data of %q: %w", n.Path, err)
		}
	}
	for _, path := range ch.Removed {
		if err := errors.Join(f.Delete(tx, bucketStat, []byte(path)), f.Delete(tx, bucketData, []byte(path))); err != nil {
			return err
		}
	}
	for _, rec := range ch.Sessions {
		if err := f.Put(tx, bucketSessions, proto.AppendInt64(nil, rec.ID), proto.AppendInt64(nil, rec.TimeoutMs)); err != nil {
			return err
		}
	}
	for _, id := range ch.Closed {
		if err := f.Delete(tx, bucketSessions, proto.AppendInt64(nil, id)); err != nil {
			return err
		}
	}
	tx.OnCommit(func() { s.zxid.Store(ch.Zxid) })
	return nil
}

// counts returns the last zxid and the number of nodes, which a follower reports without loading
// the tree.
func (s *store) counts() (zxid int64, nodes int) { return s.zxid.Load(), s.file.Entries(bucketStat) }

func appendIDs(dst []byte, ids []int64) []byte {
	for _, id := range ids {
		dst = proto.AppendInt64(dst, id)
	}
	return dst
}

// metaBytes is the size of the fixed part of a node's value.
var metaBytes = binary.Size(core.Meta{})

// appendNode encodes metadata (the fields of core.Meta in order, big endian), then the ACL as the
// protocol encodes it.
func appendNode(dst []byte, n core.NodeRecord) []byte {
	dst, _ = binary.Append(dst, binary.BigEndian, n.Meta) // cannot fail for a fixed-size struct
	return proto.AppendACLs(dst, n.ACL)
}

func appendData(dst, data []byte) []byte {
	if data == nil {
		return append(dst, 0)
	}
	return append(append(dst, 1), data...)
}

// decodeNode decodes a stored node. The slices in the result are copies.
func decodeNode(path string, value, data []byte) (core.NodeRecord, error) {
	rec := core.NodeRecord{Path: path}
	if len(value) < metaBytes {
		return rec, fmt.Errorf("damaged node %q", path)
	}
	if _, err := binary.Decode(value, binary.BigEndian, &rec.Meta); err != nil {
		return rec, fmt.Errorf("damaged node %q: %w", path, err)
	}
	acl, err := proto.DecodeACLs(value[metaBytes:])
	if err != nil {
		return rec, fmt.Errorf("damaged ACL of node %q: %w", path, err)
	}
	rec.ACL = acl
	rec.Data, err = decodeData(path, data)
	return rec, err
}

func decodeData(path string, data []byte) ([]byte, error) {
	switch {
	case len(data) == 1 && data[0] == 0:
		return nil, nil
	case len(data) == 0 || data[0] != 1:
		return nil, fmt.Errorf("damaged data of node %q", path)
	}
	return append([]byte{}, data[1:]...), nil
}
