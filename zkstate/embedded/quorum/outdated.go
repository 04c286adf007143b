package quorum

import (
	"encoding/json"
	"fmt"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// An older copy of a whole dataDir passes every checksum, but it has forgotten votes and
// acknowledged entries, as an emptied one has. Only the other members can tell:
//
//   - Each member reports the number of the last transaction in its database file, and the others
//     remember it. A member that restarts with a lower number has an older copy of the file.
//   - A member's log must agree with what its leader says.
//
// An outdated member marks its file as damaged, and rejoins with an empty one (rejoin.go).

// reportedCommit is the highest file commit number that a member has reported, with the process
// that reported it.
type reportedCommit struct {
	Disk    string `json:"disk"`
	Process string `json:"process"`
	Commit  uint64 `json:"commit"`
}

// reportedCommits are kept by server id, and saved with the next write of the log.
type reportedCommits struct {
	mu       sync.Mutex
	byServer map[uint64]reportedCommit
	unsaved  bool
}

func (s *reportedCommits) get(id uint64) reportedCommit {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byServer[id]
}

func (s *reportedCommits) note(from hello, commit uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if was := s.byServer[from.From]; commit == 0 || was.Disk == from.Disk && was.Commit >= commit {
		return
	}
	if s.byServer == nil {
		s.byServer = map[uint64]reportedCommit{}
	}
	s.byServer[from.From], s.unsaved = reportedCommit{from.Disk, from.Process, commit}, true
}

// takeUnsaved returns the reported commits, encoded, or nil if they have not changed since the last
// call.
func (s *reportedCommits) takeUnsaved() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.unsaved {
		return nil
	}
	s.unsaved = false
	encoded, _ := json.Marshal(s.byServer) // cannot fail for strings and numbers
	return encoded
}

// outdatedReason returns the reason why the dialling member's dataDir is an older copy, or "" if it
// is not.
func outdatedReason(mine, theirs hello, reported reportedCommit) string {
	switch {
	case theirs.To != mine.From || mine.Of.ID == "" || mine.Of.ID != theirs.Of.ID:
	case reported.Disk == theirs.Disk && reported.Process != theirs.Process && theirs.Opened < reported.Commit:
		return fmt.Sprintf("it is an older copy: it was opened at commit %d, and server %d has seen commit %d", theirs.Opened, mine.From, reported.Commit)
	case theirs.Applied > 0 && mine.Applied > theirs.Applied && mine.Of.Disks[theirs.From] != theirs.Disk:
		return fmt.Sprintf("it is an older copy: according to server %d, this server has joined with another dataDir since", mine.From)
	}
	return ""
}

// isVote tells whether a message is part of an election.
func isVote(msg *raftpb.Message) bool {
	switch msg.GetType() {
	case raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp:
		return true
	}
	return false
}

// checkAgainstLeader returns an error if a leader's message contradicts this member's log. Raft
// would panic on it, or keep the wrong entries. term and committed are this member's.
func (s *store) checkAgainstLeader(msg *raftpb.Message, term, committed uint64) error {
	if msg.GetTerm() < term {
		return nil
	}
	switch msg.GetType() {
	case raftpb.MsgHeartbeat: // a heartbeat commits only entries that this member acknowledged
		last, _ := s.LastIndex() // cannot fail: the log is in memory
		if msg.GetCommit() > last {
			return fmt.Errorf("it is an older copy: its log ends at entry %d, and the leader has an acknowledgement of "+
				"entry %d", last, msg.GetCommit())
		}
		// An older copy of the dataDir may hold different entries at these indexes. The log is
		// known to match the leader's only if it ends in the leader's term. Otherwise ignore the
		// commit index; the leader's next append carries it too.
		if t, _ := s.Term(last); t != msg.GetTerm() {
			msg.Commit = nil
		}
	case raftpb.MsgApp:
		at := []position{{msg.GetIndex(), msg.GetLogTerm()}}
		for _, e := range msg.GetEntries() {
			at = append(at, position{e.GetIndex(), e.GetTerm()})
		}
		for _, p := range at {
			if p.index > committed {
				break
			}
			if t, err := s.Term(p.index); err == nil && t != p.term {
				return fmt.Errorf("its committed entry %d is of term %d, and the leader's of term %d: a member has lost "+
					"entries, and acknowledged writes may exist only in this file", p.index, t, p.term)
			}
		}
	}
	return nil
}
