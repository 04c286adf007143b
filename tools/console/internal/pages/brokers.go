package pages

import (
	"context"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/diagnose/impact"
)

func BrokersPage() core.Page {
	return core.Page{Path: "/brokers", Title: "Brokers", File: "brokers.html", Under: "/brokers", Entry: true, Pace: 2 * time.Second, Live: []string{"subject-findings", "brokers"}, Data: brokers}
}

// brokersData is the list of brokers, each against the mean.
type brokersData struct {
	Findings     Findings
	Brokers      []brokerRow
	Racks        []rack
	Stale        string // see impact.Staleness
	Disagree     []cluster.Disagreement
	MoreDisagree int // left out of Disagree
	NotJudged    []string
}

const disagreementsShown = 3

func brokers(ctx context.Context, c *core.Console, _ core.Request) (any, error) {
	s, err := c.Snapshot(ctx, 2*time.Second)
	if err != nil {
		return nil, err
	}
	d := &brokersData{Brokers: brokerRows(s), Stale: impact.Staleness(s), Disagree: s.Disagreements(), NotJudged: s.Unread.Texts()}
	d.Findings = diagnosisFor(ctx, c, s).aboutAny(finding.KindBroker, finding.KindDirectory)
	tagBrokers(d.Brokers, d.Findings)
	rates := c.Rates()
	for i := range d.Brokers {
		d.Brokers[i].Rate = rates.Brokers[d.Brokers[i].ID]
	}
	d.Racks, d.MoreDisagree = racksOf(d.Brokers), max(0, len(d.Disagree)-disagreementsShown)
	d.Disagree = d.Disagree[:len(d.Disagree)-d.MoreDisagree]
	return d, nil
}

// brokerRow is a broker in a list.
type brokerRow struct {
	ID          int32
	Address     string
	Rack        string
	Controller  bool
	Down        bool // has replicas, and is not registered
	Drained     bool
	NoZooKeeper bool
	Fenced      bool
	Stalled     bool   // writes to a log directory hang
	Outdated    bool   // it refuses Metadata requests
	Fault       string // why it does not respond
	Leaders     int
	Preferred   int // partitions that it should lead
	Replicas    int
	OutOfSync   int
	Bytes       int64     // -1: not known
	Disk        diskSpace // of its volume with the smallest free share
	FailedDirs  int
	Process     cluster.BrokerProcess
	Finding     *findingTag

	Rate                                 core.Rate // of the partitions that it leads
	LeaderShare, ReplicaShare, ByteShare share
}

// brokerRows are all brokers, also those that are down.
func brokerRows(s *cluster.Snapshot) []brokerRow {
	var rows []brokerRow
	fenced := health.Fenced(s)
	for _, b := range s.BrokerStatuses() {
		row := brokerRow{ID: b.ID, Address: b.Address(), Rack: b.Rack, Drained: b.Drained, Down: b.State == cluster.BrokerDown, NoZooKeeper: s.ZooKeeper.Failed[b.ID] != nil,
			Leaders: b.Leaders, Preferred: b.Preferred, Replicas: b.Replicas, OutOfSync: b.OutOfSync, Bytes: -1}
		row.Controller = b.ID == s.Controller && !row.Down && !s.ControllerInactive
		if len(s.ZooKeeper.Failed) > 0 && s.ZooKeeper.Count(cluster.ServerServing)+len(s.ZooKeeper.Reached) == 0 {
			row.NoZooKeeper = true // not probed, since ZooKeeper itself is unavailable
		}
		if err := s.Silent[b.ID]; err != nil {
			row.Fault = core.Fault(err)
		}
		if l := s.Liveness[b.ID]; l != nil {
			row.Stalled, row.Outdated = len(l.Current.Stalled) > 0, l.Outdated
		}
		row.Process = s.Process(b.ID)
		row.Fenced = slices.Contains(fenced, b.ID)
		row.addDirs(s.Dirs[b.ID])
		rows = append(rows, row)
	}
	addShares(rows)
	return rows
}

func tagBrokers(rows []brokerRow, found Findings) {
	for i, b := range rows {
		rows[i].Finding = found.tag(finding.Broker(b.ID))
	}
}

// BytesText marks a sum that leaves out offline log directories.
func (b brokerRow) BytesText() string {
	switch {
	case b.Bytes < 0:
		return "–"
	case b.FailedDirs > 0:
		return "≥ " + cluster.ByteCount(b.Bytes)
	}
	return cluster.ByteCount(b.Bytes)
}

func (b *brokerRow) addDirs(dirs []cluster.Dir) {
	for _, d := range dirs {
		if d.Err != nil {
			b.FailedDirs++
			continue
		}
		b.Bytes = max(b.Bytes, 0)
		if disk := diskSpaceOf(d); disk.Known() && (!b.Disk.Known() || disk.freeShare() < b.Disk.freeShare()) {
			b.Disk = disk
		}
		for _, r := range d.Replicas {
			b.Bytes += r.Size
		}
	}
}
