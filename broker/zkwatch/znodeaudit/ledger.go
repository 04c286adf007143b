package znodeaudit

import (
	"errors"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

// ledger finds the changes that others made to audited znodes, from this broker's own reads and
// writes. It does no I/O.
type ledger struct {
	tick    uint64 // orders the beginnings and ends of requests
	known   map[string]version
	markers map[string]bool // the paths below /admin/delete_topics
	writes  map[string][]*ownWrite

	session    int64 // the client's current one; the caller sets it before end
	controller controllership
}

// version is a znode as it was last read or written. The zxids of an own creation are 0.
type version struct {
	data         []byte
	czxid, mzxid int64
	tick         uint64
}

// ownWrite is a write that this broker has sent.
type ownWrite struct {
	zxid    int64  // as in extension.ZnodeWrite, or anySet
	ended   uint64 // 0 until the response
	at      time.Time
	inDoubt bool // it got no response
	claimed bool
}

// anySet is the zxid of a set that has no response.
const anySet int64 = -2

// change is a write by another client of ZooKeeper.
type change struct {
	extension.ZnodeWrite
	old, data  []byte
	oldUnknown bool
	firstRead  bool  // the write may be much older than this process
	mzxid      int64 // 0 if unknown
	timeMs     int64
}

func newLedger() *ledger {
	return &ledger{known: map[string]version{}, markers: map[string]bool{}, writes: map[string][]*ownWrite{}}
}

// request is a request to ZooKeeper between begin and end.
type request struct {
	ops    []zkstate.Op
	began  uint64
	writes map[int]*ownWrite // by index in ops
}

var writeZxids = map[zkstate.OpKind]int64{zkstate.OpCreate: extension.ZnodeCreated, zkstate.OpSet: anySet, zkstate.OpDelete: extension.ZnodeDeleted}

// begin must precede the sending, since the controller may see a write before its writer has the response.
func (l *ledger) begin(ops []zkstate.Op) request {
	l.tick++
	r := request{ops: ops, began: l.tick, writes: map[int]*ownWrite{}}
	for i, op := range ops {
		if zxid, writes := writeZxids[op.Kind]; writes && isAudited(op) {
			r.writes[i] = &ownWrite{zxid: zxid}
			l.writes[op.Path] = append(l.writes[op.Path], r.writes[i])
		}
		if op.Kind == zkstate.OpDelete && op.Path == zkstate.ControllerPath {
			l.controller.resign()
		}
	}
	return r
}

// end returns the changes that the results reveal.
func (l *ledger) end(r request, results []zkstate.Result, now time.Time) (found []change) {
	l.tick++
	for i, result := range results {
		switch op := r.ops[i]; {
		case !isAudited(op):
		case r.writes[i] != nil:
			l.written(op, r.writes[i], result, now)
		case op.Path == zkstate.ControllerPath:
			if (op.Kind == zkstate.OpGet || op.Kind == zkstate.OpExists) && l.controller.read(result, l.session, r.began, l.tick) {
				found = append(found, change{ZnodeWrite: extension.ZnodeWrite{Path: op.Path, Zxid: extension.ZnodeDeleted}, timeMs: now.UnixMilli()})
			}
		case op.Kind == zkstate.OpChildren && result.Err == nil:
			found = append(found, l.listedMarkers(result, r.began, now)...)
		case op.Kind == zkstate.OpGet && !l.overlapsOwnWrite(op.Path, r.began):
			if c, changed := l.read(op.Path, result, r.began, now); changed {
				found = append(found, c)
			}
		}
	}
	return slices.DeleteFunc(found, func(c change) bool { return l.claim(c.ZnodeWrite, true) })
}

func (l *ledger) written(op zkstate.Op, w *ownWrite, r zkstate.Result, now time.Time) {
	w.ended, w.at = l.tick, now
	switch kind, _ := classify(op.Path); {
	case errors.Is(r.Err, zkstate.ErrConnectionLoss), errors.Is(r.Err, zkstate.ErrSessionExpired):
		w.inDoubt = true
	case r.Err != nil:
		l.writes[op.Path] = slices.DeleteFunc(l.writes[op.Path], func(other *ownWrite) bool { return other == w })
	case op.Kind == zkstate.OpDelete:
		delete(l.known, op.Path)
		delete(l.markers, op.Path)
	case kind == deletionZnode:
		l.markers[op.Path] = true
	case op.Kind == zkstate.OpCreate:
		l.known[op.Path] = version{data: op.Data, tick: l.tick}
	default:
		if w.zxid = r.Stat.Mzxid; w.zxid > l.known[op.Path].mzxid {
			l.known[op.Path] = version{op.Data, r.Stat.Czxid, w.zxid, l.tick}
		}
	}
}

// overlapsOwnWrite reports whether a read may have been executed before or after an own write.
func (l *ledger) overlapsOwnWrite(path string, began uint64) bool {
	return slices.ContainsFunc(l.writes[path], func(w *ownWrite) bool { return w.ended == 0 || w.ended > began })
}

func (l *ledger) read(path string, r zkstate.Result, began uint64, now time.Time) (change, bool) {
	old, known := l.known[path]
	c := change{ZnodeWrite: extension.ZnodeWrite{Path: path}, old: old.data, data: r.Data, firstRead: !known, mzxid: r.Stat.Mzxid, timeMs: r.Stat.Mtime}
	if errors.Is(r.Err, zkstate.ErrNoNode) && known && old.tick < began {
		delete(l.known, path)
		c.Zxid, c.timeMs = extension.ZnodeDeleted, now.UnixMilli()
		return c, true
	}
	if r.Err != nil || r.Stat.Mzxid <= old.mzxid {
		return c, false
	}
	l.known[path] = version{r.Data, r.Stat.Czxid, r.Stat.Mzxid, l.tick}
	replaced := old.czxid != 0 && old.czxid != r.Stat.Czxid
	if kind, _ := classify(path); replaced && kind != aclZnode { // for example, by another topic of the same name
		known, c.old, c.firstRead = false, nil, true
	}
	if r.Stat.Version > 0 {
		c.Zxid, c.oldUnknown = r.Stat.Mzxid, !known
	}
	return c, !known || !slices.Equal(c.old, c.data)
}

// listedMarkers finds the new requests to delete a topic. The controller only lists them.
func (l *ledger) listedMarkers(r zkstate.Result, began uint64, now time.Time) (found []change) {
	listed := map[string]bool{}
	for _, topic := range r.Children {
		path := zkstate.DeleteTopicPath(topic)
		listed[path] = true
		if !l.markers[path] && !l.overlapsOwnWrite(path, began) {
			l.markers[path] = true
			found = append(found, change{ZnodeWrite: extension.ZnodeWrite{Path: path}, firstRead: true, mzxid: r.Stat.Pzxid, timeMs: now.UnixMilli()})
		}
	}
	maps.DeleteFunc(l.markers, func(path string, _ bool) bool { return !listed[path] && !l.overlapsOwnWrite(path, began) })
	return found
}

// claim reports whether a write is this broker's. Each own write is claimed once, so that it does
// not also stand for a later creation or deletion of the same znode.
func (l *ledger) claim(write extension.ZnodeWrite, onlyInDoubt bool) bool {
	for _, w := range l.writes[write.Path] {
		if !w.claimed && (w.inDoubt || !onlyInDoubt) && (w.zxid == write.Zxid || w.zxid == anySet && write.Zxid > 0) {
			w.claimed = true
			return true
		}
	}
	return false
}

// forget drops the own writes that ended before a time, and the znodes of the topics that do not
// exist, unless they were read or written after a tick.
func (l *ledger) forget(before time.Time, tick uint64, exists func(topic string) bool) {
	for path, writes := range l.writes {
		l.writes[path] = slices.DeleteFunc(writes, func(w *ownWrite) bool { return w.ended != 0 && w.at.Before(before) })
		if len(l.writes[path]) == 0 {
			delete(l.writes, path)
		}
	}
	maps.DeleteFunc(l.known, func(path string, v version) bool {
		kind, topic := classify(path)
		return (kind == topicZnode || kind == topicConfigZnode) && v.tick <= tick && !exists(topic)
	})
}
