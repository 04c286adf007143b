package jmx

import (
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"time"
)

// objectID is RMI's ObjID. That of a session is random, and knowing it is the proof of the login.
type objectID [8 + uidSize]byte

func newObjectID() (id objectID) {
	rand.Read(id[:])
	return id
}

// Java's connector makes a call every minute, and logs in again if its session is gone.
const (
	maxSessions     = 1024
	sessionIdleTime = 30 * time.Minute
)

// sessions are the RMIConnection objects that clients have got by logging in.
type sessions struct {
	mu     sync.Mutex
	byID   map[objectID]*session
	opened int64
}

type session struct {
	connectionID string
	lastUse      time.Time
}

// open starts a session. At the limit it replaces the one that has been idle for longest, so
// clients that never close theirs cannot lock others out.
func (s *sessions) open(host, user string, now time.Time) objectID {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID = map[objectID]*session{}
	}
	if len(s.byID) == maxSessions {
		var oldest objectID
		for id, candidate := range s.byID {
			if s.byID[oldest] == nil || candidate.lastUse.Before(s.byID[oldest].lastUse) {
				oldest = id
			}
		}
		delete(s.byID, oldest)
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	s.opened++
	id := newObjectID()
	s.byID[id] = &session{fmt.Sprintf("rmi://%s %s %d", host, user, s.opened), now}
	return id
}

// use returns the connection id of a session, or "" if there is none.
func (s *sessions) use(id objectID, now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.byID[id]
	if found == nil || now.Sub(found.lastUse) > sessionIdleTime {
		return ""
	}
	found.lastUse = now
	return found.connectionID
}

func (s *sessions) close(id objectID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, id)
}
