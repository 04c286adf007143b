package consumergroup

// Pack releases the maps of a group without members, which may stay for days until its offsets
// expire. A packed group can be read. Unpack must be called before anything changes it.
func (g *Group) Pack() {
	g.packed = make([]Change, 0, len(g.stored))
	//purecore:anyorder Unpack puts them into a map again
	for k, value := range g.stored {
		g.packed = append(g.packed, Change{k, value})
	}
	g.stored = nil
	g.members, g.order, g.static, g.owners = nil, nil, nil, nil
	g.regexes, g.shared = nilIfEmpty(g.regexes), nilIfEmpty(g.shared)
	g.dirty, g.uncertain = nilIfEmpty(g.dirty), nilIfEmpty(g.uncertain)
	g.replacedSessionDeadlines = nilIfEmpty(g.replacedSessionDeadlines)
	// The snapshot would keep the whole cluster's metadata of that moment alive. Without it, the
	// next heartbeat computes the hash again.
	g.seen = nil
}

// Unpack undoes Pack.
func (g *Group) Unpack() {
	g.stored = make(map[Key][]byte, len(g.packed))
	for _, record := range g.packed {
		g.stored[record.Key] = record.Value
	}
	g.packed = nil
	g.members, g.static, g.owners = map[string]*member{}, map[string]*member{}, map[Partition]*member{}
	g.regexes = emptyIfNil(g.regexes)
	g.dirty, g.uncertain = emptyIfNil(g.dirty), emptyIfNil(g.uncertain)
	g.replacedSessionDeadlines = emptyIfNil(g.replacedSessionDeadlines)
}

func nilIfEmpty[K comparable, V any](m map[K]V) map[K]V {
	if len(m) == 0 {
		return nil
	}
	return m
}

func emptyIfNil[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return m
}

// Estimates of the heap that each part takes.
const (
	groupBytes       = 500 // with the records of its epochs
	sharedTopicBytes = 500
	membershipBytes  = 2000 // the maps of a group that has members
	memberBytes      = 900  // with its three records
	partitionBytes   = 130  // in a member's assignments, their records, and Group.owners
)

// HeapBytes estimates the memory of the group itself, and that of its members.
func (g *Group) HeapBytes() (own, members int64) {
	bytes := 0
	if len(g.order) > 0 {
		bytes += membershipBytes
	}
	for _, m := range g.order {
		texts := len(m.ID) + len(m.ClientID) + len(m.Regex)
		for _, topic := range m.Topics {
			texts += len(topic)
		}
		bytes += memberBytes + 2*texts + len(m.Assigned)*partitionBytes // the record repeats the texts
	}
	return int64(groupBytes + len(g.shared)*sharedTopicBytes), int64(bytes)
}
