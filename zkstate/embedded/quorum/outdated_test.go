package quorum

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func TestOtherMembersDetectAnOlderCopy(t *testing.T) {
	e := ensemble{ID: "e", Disks: map[uint64]string{1: "a", 2: "b"}}
	mine, peerCommits := hello{From: 1, Of: e, Applied: 50}, reportedCommit{"b", "before", 100}
	theirs := func(change func(*hello)) hello {
		h := hello{From: 2, To: 1, Disk: "b", Of: e, Process: "now", Opened: 100, Applied: 40}
		change(&h)
		return h
	}
	for name, h := range map[string]hello{
		"a restart":                    theirs(func(*hello) {}),
		"the process that was seen":    theirs(func(h *hello) { h.Process, h.Opened = "before", 7 }),
		"a new dataDir":                theirs(func(h *hello) { h.Disk, h.Opened, h.Applied = "new", 1, 0 }),
		"a new dataDir, not heard of":  theirs(func(h *hello) { h.Disk, h.Opened, h.Applied = "new", 1, 60 }),
		"a server of another ensemble": theirs(func(h *hello) { h.Opened, h.Of = 1, ensemble{ID: "other"} }),
	} {
		require.Empty(t, outdatedReason(mine, h, peerCommits), name)
	}
	require.Contains(t, outdatedReason(mine, theirs(func(h *hello) { h.Opened = 99 }), peerCommits), "has seen commit 100")
	require.Contains(t, outdatedReason(mine, theirs(func(h *hello) { h.Disk = "replaced" }), peerCommits), "another dataDir")
}

func TestServersThatLostTheirDataBeginNoEmptyEnsemble(t *testing.T) {
	helloFrom := func(id uint64, lost bool) hello {
		return hello{From: id, Members: []uint64{1, 2, 3}, Disk: string(rune('a' + id)), Lost: lost}
	}
	require.Equal(t, joinDecision{stuck: true}, decideJoin(helloFrom(1, true), map[uint64]hello{2: helloFrom(2, false), 3: helloFrom(3, false)}))
	require.Equal(t, joinDecision{stuck: true}, decideJoin(helloFrom(1, false), map[uint64]hello{2: helloFrom(2, false), 3: helloFrom(3, true)}))
	accepted := helloFrom(2, false)
	accepted.Full = true
	v := decideJoin(helloFrom(1, true), map[uint64]hello{2: accepted, 3: helloFrom(3, true)})
	require.True(t, v.member)
	require.EqualValues(t, 2, v.ensemble.First)
}

// followerStore returns a store with the log entries 2 and 3, both of term 2. Only entry 2 is
// committed.
func followerStore(t *testing.T) *store {
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	s, err := openStore(plainFile{db}, wordSet{}, 20)
	require.NoError(t, err)
	require.NoError(t, s.saveEnsemble(ensemble{ID: "e", Disks: map[uint64]string{1: s.disk}, First: 1}, true, 1))
	entries := []*raftpb.Entry{entry(2, 2, "committed"), entry(3, 2, "appended")}
	hard := &raftpb.HardState{Term: new(uint64(2)), Commit: new(uint64(2))}
	require.NoError(t, s.save(raft.Ready{Entries: entries, CommittedEntries: entries[:1], HardState: hard}, nil, s.ensemble))
	return s
}

func entry(index, term uint64, word string) *raftpb.Entry {
	return &raftpb.Entry{Index: &index, Term: &term, Data: append(make([]byte, proposalIDBytes), word...)}
}

func TestALogThatContradictsItsLeaderIsFound(t *testing.T) {
	s := followerStore(t)
	heartbeat := func(term, commit uint64) *raftpb.Message {
		return &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), Term: &term, Commit: &commit}
	}
	app := func(index, term uint64, entries ...*raftpb.Entry) *raftpb.Message {
		return &raftpb.Message{Type: raftpb.MsgApp.Enum(), Term: new(uint64(3)), Index: &index, LogTerm: &term, Entries: entries}
	}
	require.ErrorContains(t, s.checkAgainstLeader(heartbeat(2, 4), 2, 2), "older copy")
	require.NoError(t, s.checkAgainstLeader(heartbeat(1, 4), 2, 2), "of a deposed leader")
	for term, commit := range map[uint64]uint64{2: 3, 3: 0} {
		msg := heartbeat(term, 3)
		require.NoError(t, s.checkAgainstLeader(msg, 2, 2))
		require.Equal(t, commit, msg.GetCommit(), "entry 3 is known to be the leader's only in term 2")
	}
	require.NoError(t, s.checkAgainstLeader(app(2, 2, entry(3, 3, "replaces")), 2, 2))
	require.ErrorContains(t, s.checkAgainstLeader(app(1, 1, entry(2, 3, "replaces")), 2, 2), "committed entry 2")
	require.ErrorContains(t, s.checkAgainstLeader(app(2, 3), 2, 2), "committed entry 2")
}

func TestAnInconsistentLogIsRefusedWithoutChecksums(t *testing.T) {
	for want, change := range map[string]func(*store, *bbolt.Tx) error{
		"entry 2 is missing": func(s *store, tx *bbolt.Tx) error { return s.deleteEntries(tx, 2, 2) },
		"2 committed":        func(s *store, tx *bbolt.Tx) error { return s.deleteEntries(tx, 2, 3) },
		"9 are applied":      func(s *store, tx *bbolt.Tx) error { return s.put(tx, keyApplied, encodePosition(position{9, 2})) },
		"list of members": func(s *store, tx *bbolt.Tx) error {
			return s.putMessage(tx, bucketRaft, keyConf, &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{1}})
		},
	} {
		s := followerStore(t)
		require.NoError(t, s.file.Update(func(tx *bbolt.Tx) error { return change(s, tx) }))
		_, err := openStore(s.file, wordSet{}, 20)
		require.ErrorContains(t, err, want)
	}
}

func TestLeavingAnEnsembleAppliesTheWholeLog(t *testing.T) {
	s := followerStore(t)
	require.NoError(t, Leave(s.file, wordSet{}))
	again, err := openStore(s.file, wordSet{}, 20)
	require.NoError(t, err)
	require.Empty(t, again.ensemble.ID)
	require.NotEqual(t, s.disk, again.disk)
	require.NoError(t, s.file.View(func(tx *bbolt.Tx) error {
		require.Equal(t, []string{"appended", "committed"}, storedWords(tx))
		return nil
	}))
}

// failingSnapshots is a State whose Snapshot method always fails.
type failingSnapshots struct{ wordSet }

func (failingSnapshots) Snapshot(*bbolt.Tx) ([]byte, error) { return nil, io.ErrUnexpectedEOF }

func TestAnUnreadableSnapshotDoesNotMakeRaftPanic(t *testing.T) {
	s := followerStore(t)
	s.state = failingSnapshots{}
	_, err := s.Snapshot()
	require.Equal(t, raft.ErrSnapshotTemporarilyUnavailable, err)
	require.ErrorIs(t, s.failed, io.ErrUnexpectedEOF)
}

func TestASnapshotCorruptedInTransitIsRejected(t *testing.T) {
	snap, err := followerStore(t).Snapshot()
	require.NoError(t, err)
	body, err := proto.Marshal(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(uint64(1)), To: new(uint64(2)), Snapshot: snap})
	require.NoError(t, err)
	frame, from := appendTrailer(body, 77), hello{From: 1, To: 2, Process: "p"}
	msg, commit, err := decodeMessage(frame, from)
	require.NoError(t, err)
	require.EqualValues(t, 77, commit)
	require.Equal(t, snap.GetData(), msg.GetSnapshot().GetData())
	for bit := range 8 * len(frame) {
		frame[bit/8] ^= 1 << (bit % 8)
		_, _, err := decodeMessage(frame, from)
		require.ErrorContains(t, err, "checksum mismatch")
		frame[bit/8] ^= 1 << (bit % 8)
	}
	_, _, err = decodeMessage(body, from)
	require.Error(t, err, "without its trailer")
}
