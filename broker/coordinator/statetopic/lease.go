package statetopic

import "sync"

// leaderLease records in which ZooKeeper session this broker became leader of each partition of a
// topic. While that session lives, the controller elects another leader only on request, and then
// tells this broker at once. Once the session has ended, another leader may have been elected, even
// if this broker has a new session.
type leaderLease struct {
	sessions Sessions

	mu             sync.RWMutex
	sessionNumbers map[int32]int // session number, by partition
}

// Sessions is the part of *zkstate.Client that leader leases need.
type Sessions interface {
	Session() (id int64, sessionNumber int)
	Alive(sessionNumber int) bool
}

func newLeaderLease(s Sessions) *leaderLease {
	return &leaderLease{sessions: s, sessionNumbers: map[int32]int{}}
}

func (l *leaderLease) began(p int32) {
	_, sessionNumber := l.sessions.Session()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sessionNumbers[p] = sessionNumber
}

func (l *leaderLease) ended(p int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.sessionNumbers, p)
}

// valid reports whether no other leader can have been elected yet.
func (l *leaderLease) valid(p int32) bool {
	l.mu.RLock()
	sessionNumber, leads := l.sessionNumbers[p]
	l.mu.RUnlock()
	return leads && l.sessions.Alive(sessionNumber)
}
