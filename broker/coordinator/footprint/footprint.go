// Package footprint has the counts of the state that clients leave in a broker's coordinators and
// sessions, with estimates of the heap that this state takes.
package footprint

// Amount is a number of things and an estimate of their live heap.
type Amount struct{ Count, Bytes int64 }

// Add adds other to a, multiplied by sign (1 or -1).
func (a *Amount) Add(other Amount, sign int64) {
	a.Count += sign * other.Count
	a.Bytes += sign * other.Bytes
}

// ByState counts groups. Its index is a group.State.
type ByState [7]int64

// Total returns the number of groups in any state.
func (b *ByState) Total() (n int64) {
	for _, count := range b {
		n += count
	}
	return n
}

// Groups is the state of a group coordinator. The three Amounts cover all types of groups, and no
// byte is in two of them.
type Groups struct {
	Groups, Members, Offsets Amount
	Empty                    int64 // groups without members

	Classic, Consumer, Share ByState
}

// Bytes returns the heap of the groups with their members and offsets.
func (g *Groups) Bytes() int64 { return g.Groups.Bytes + g.Members.Bytes + g.Offsets.Bytes }

// Add adds other to g, multiplied by sign (1 or -1).
func (g *Groups) Add(other *Groups, sign int64) {
	g.Groups.Add(other.Groups, sign)
	g.Members.Add(other.Members, sign)
	g.Offsets.Add(other.Offsets, sign)
	g.Empty += sign * other.Empty
	for state := range g.Classic {
		g.Classic[state] += sign * other.Classic[state]
		g.Consumer[state] += sign * other.Consumer[state]
		g.Share[state] += sign * other.Share[state]
	}
}

// The sizes of a session and of each of its partitions, added up from their structs and map entries.
const (
	fetchSessionBytes   = 1000
	fetchPartitionBytes = 320
	shareSessionBytes   = 1100
	sharePartitionBytes = 140
)

// FetchSessions returns the Amount of fetch sessions that have that many partitions in all.
func FetchSessions(sessions, partitions int) Amount {
	return Amount{int64(sessions), int64(sessions)*fetchSessionBytes + int64(partitions)*fetchPartitionBytes}
}

// ShareSessions returns the Amount of share sessions that have that many partitions in all.
func ShareSessions(sessions, partitions int) Amount {
	return Amount{int64(sessions), int64(sessions)*shareSessionBytes + int64(partitions)*sharePartitionBytes}
}
