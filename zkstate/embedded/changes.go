package embedded

import (
	"errors"

	"go.etcd.io/bbolt"

	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/proto"
)

// Ensemble members replicate core.Changes, encoded with the client protocol's primitives. A
// snapshot holds the secret from which session passwords are derived, the whole state as one
// change, and the ids of imported sessions.

func appendChanges(dst []byte, ch core.Changes) []byte {
	dst = proto.AppendInt32(proto.AppendInt64(dst, ch.Zxid), int32(len(ch.Nodes)))
	for _, n := range ch.Nodes {
		dst = proto.AppendBuffer(proto.AppendString(dst, n.Path), appendNode(nil, n))
		dst = proto.AppendBool(dst, n.HasData)
		if n.HasData {
			dst = proto.AppendBuffer(dst, n.Data)
		}
	}
	dst = proto.AppendInt32(proto.AppendStrings(dst, ch.Removed), int32(len(ch.Sessions)))
	for _, s := range ch.Sessions {
		dst = proto.AppendInt64(proto.AppendInt64(dst, s.ID), s.TimeoutMs)
	}
	return appendIDs(proto.AppendInt32(dst, int32(len(ch.Closed))), ch.Closed)
}

func decodeChanges(b []byte) (core.Changes, error) { return readChanges(proto.NewReader(b)) }

func readChanges(r *proto.Reader) (core.Changes, error) {
	ch := core.Changes{Zxid: r.Int64()}
	for n := r.Int32(); n > 0 && r.Err() == nil; n-- {
		path, node := r.String(), r.Buffer()
		rec, err := decodeNode(path, node, []byte{0})
		if r.Err() != nil {
			break
		}
		if err != nil {
			return ch, err
		}
		rec.HasData = r.Bool()
		if rec.HasData {
			rec.Data = r.Buffer()
		}
		ch.Nodes = append(ch.Nodes, rec)
	}
	ch.Removed = r.Strings()
	for n := r.Int32(); n > 0 && r.Err() == nil; n-- {
		ch.Sessions = append(ch.Sessions, core.SessionRecord{ID: r.Int64(), TimeoutMs: r.Int64()})
	}
	for n := r.Int32(); n > 0 && r.Err() == nil; n-- {
		ch.Closed = append(ch.Closed, r.Int64())
	}
	return ch, r.Err()
}

// Apply implements quorum.State.
func (s *store) Apply(tx *bbolt.Tx, proposal []byte) error {
	ch, err := decodeChanges(proposal)
	if err != nil {
		return err
	}
	return s.write(tx, ch)
}

// Snapshot implements quorum.State.
func (s *store) Snapshot(tx *bbolt.Tx) ([]byte, error) {
	st, secret, err := s.read(tx)
	for i := range st.Nodes {
		st.Nodes[i].HasData = true
	}
	b := appendChanges(proto.AppendBuffer(nil, secret), core.Changes{Zxid: st.Zxid, Nodes: st.Nodes, Sessions: st.Sessions})
	return proto.AppendBuffer(b, appendIDs(nil, st.ImportedSessions)), err
}

// Restore implements quorum.State.
func (s *store) Restore(tx *bbolt.Tx, snapshot []byte) error {
	r := proto.NewReader(snapshot)
	secret := r.Buffer()
	if r.Err() != nil || len(secret) != secretBytes {
		return proto.ErrMalformed
	}
	ch, err := readChanges(r)
	if err != nil {
		return err
	}
	for _, name := range [][]byte{bucketStat, bucketData, bucketSessions} {
		if err := s.file.Clear(tx, name); err != nil {
			return err
		}
	}
	imported := r.Buffer()
	if len(imported)%8 != 0 {
		return proto.ErrMalformed
	}
	if err := errors.Join(s.file.Put(tx, bucketMeta, keySecret, secret), s.file.Put(tx, bucketMeta, keyImportedSessions, imported)); err != nil {
		return err
	}
	return s.write(tx, ch)
}
