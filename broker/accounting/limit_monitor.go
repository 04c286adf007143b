package accounting

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
)

// LimitInterval is the time between two readings.
const LimitInterval = 5 * time.Second

// logInterval is how often the log repeats that a broker is near a limit.
const logInterval = 10 * time.Minute

// LimitSources are the parts of a broker that a LimitMonitor reads.
type LimitSources struct {
	// State returns the count and the bytes of each kind. It may wait until ctx ends.
	State func(ctx context.Context) (map[extension.StateKind]Amount, error)
	// Buffers returns the bytes that the memory account has given to requests in progress.
	Buffers       func() int64
	ConnectionUse func() extension.ConnectionUse
	OpenConns     func() []*wire.Conn
	Clients       *Table
	Log           *logrus.Entry
}

// LimitMonitor takes the readings of a LimitTrend, and adds the clients that create the state.
type LimitMonitor struct {
	src LimitSources
	// When Run last logged a warning about each limit.
	memoryLogged, connectionsLogged time.Time

	mu struct {
		sync.Mutex
		trend     LimitTrend
		ofMachine bool
		full      extension.ConnectionsFull
	}
	// holder has its own lock, because finding it takes a pass over all connections.
	holder struct {
		sync.Mutex
		found *extension.Creator
		at    time.Time
	}
}

// NewLimitMonitor returns a LimitMonitor, which takes no readings before Run.
func NewLimitMonitor(src LimitSources) *LimitMonitor { return &LimitMonitor{src: src} }

// Run takes readings until ctx ends.
func (m *LimitMonitor) Run(ctx context.Context) {
	for {
		m.read(ctx)
		report := m.Report()
		m.noteFull(report)
		m.logWarnings(report)
		if !wait.Next(ctx, LimitInterval) {
			return
		}
	}
}

// read adds a reading to the trend. If a coordinator does not respond, the last reading stays.
func (m *LimitMonitor) read(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, LimitInterval)
	defer cancel()
	state, err := m.src.State(ctx)
	if err != nil {
		m.src.Log.WithError(err).Debug("Cannot measure the state of clients")
		return
	}
	now := time.Now()
	for kind, a := range state {
		a.Created, _ = m.src.Clients.Creations(now, kind)
		state[kind] = a
	}
	live, collections := liveMemory()
	limit, ofMachine := memoryLimit()
	r := LimitReading{State: state, Live: live - min(m.src.Buffers(), live), Collections: collections, Limit: limit}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.trend.Add(now, r)
	m.mu.ofMachine = ofMachine
}

// Report returns the state at the last reading, and the connections that are open now. It waits for
// no coordinator, disk or peer.
func (m *LimitMonitor) Report() *extension.ClientState {
	report := &extension.ClientState{Connections: m.src.ConnectionUse()}
	m.mu.Lock()
	state := m.mu.trend.last.State
	report.Memory = m.mu.trend.Memory()
	report.Memory.OfMachine = m.mu.ofMachine
	report.Connections.Level = m.mu.trend.Connections(report.Connections.Open, report.Connections.Limit)
	m.mu.Unlock()
	if state == nil {
		return report
	}
	now := time.Now()
	for _, kind := range kinds {
		amount := extension.StateAmount{Kind: kind, Count: state[kind].Count, Bytes: state[kind].Bytes}
		_, top := m.src.Clients.Creations(now, kind)
		switch {
		case kind == extension.Connections && (report.Connections.Level != "" || report.Memory.Kind == kind):
			amount.Creator = m.topHolder(now)
		case top != nil && top.StandsOut(amount.Count):
			amount.Creator = top
		}
		report.Kinds = append(report.Kinds, amount)
	}
	return report
}

// topHolder returns the application with the most open connections, as it was at most a second ago.
func (m *LimitMonitor) topHolder(now time.Time) *extension.Creator {
	m.holder.Lock()
	defer m.holder.Unlock()
	if now.Sub(m.holder.at) < time.Second {
		return m.holder.found
	}
	m.holder.at = now
	m.holder.found = m.src.Clients.TopHolder(now, func(yield func(extension.ClientKey, time.Time) bool) {
		for _, c := range m.src.OpenConns() {
			if !yield(clientOf(c), c.Accepted) {
				return
			}
		}
	})
	return m.holder.found
}

// clientOf identifies the client of a connection, which may not have sent any request.
func clientOf(c *wire.Conn) extension.ClientKey {
	key := extension.ClientKey{ID: c.ClientID()}
	key.Principal = c.PublishedPrincipal()
	if tcp, ok := c.Remote.(*net.TCPAddr); ok {
		key.Host = tcp.IP.String()
	}
	return key
}

func (m *LimitMonitor) noteFull(report *extension.ClientState) {
	// At the limit, the count is briefly lower whenever a connection closes.
	const fullPercent = 99
	var full extension.ConnectionsFull
	if use := report.Connections; reaches(int64(use.Open), int64(use.Limit), fullPercent) {
		full.ConnectionLimit = use.ConnectionLimit
		if holder := report.Amount(extension.Connections).Creator; holder != nil {
			full.Holder = holder.Name()
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.full = full
}

// ConnectionsFull returns the connection limit that the broker had reached at the last reading, or
// the zero value.
func (m *LimitMonitor) ConnectionsFull() extension.ConnectionsFull {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.full
}

// logWarnings writes the warnings to the log, where the client's name outlasts a restart and can be
// read while the broker accepts no connection.
func (m *LimitMonitor) logWarnings(report *extension.ClientState) {
	const remedy = "'barnabas doctor' has the remedy"
	now := time.Now()
	if use := report.Memory; use.Level.Warns() && now.Sub(m.memoryLogged) >= logInterval {
		m.memoryLogged = now
		m.src.Log.Warnf("This broker %s. %s", use.Text(report.Amount(use.Kind)), remedy)
	}
	if use := report.Connections; use.Level.Warns() && now.Sub(m.connectionsLogged) >= logInterval {
		m.connectionsLogged = now
		m.src.Log.Warnf("This broker %s. %s", use.Text(report.Amount(extension.Connections)), remedy)
	}
}
