package documents

import (
	"fmt"
	"slices"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Brokers is the document of `broker list`.
type Brokers struct {
	Version    int                    `json:"version"`
	Controller *int64                 `json:"controller"`
	Brokers    []Broker               `json:"brokers"`
	Partitions int                    `json:"partitions"`
	Offline    int                    `json:"offline_partitions"` // with the brokers' leaders, these add up to Partitions
	ZooKeeper  cluster.ZooKeeperState `json:"zookeeper"`
	Notes      []string               `json:"notes,omitempty"` // what Brokers does not show
}

// Broker is a row of Brokers.
type Broker struct {
	ID         int32               `json:"id"`
	Host       *string             `json:"host"`
	Port       *int32              `json:"port"`
	Rack       *string             `json:"rack"`
	Controller bool                `json:"controller"`
	State      cluster.BrokerState `json:"state"`
	Answering  bool                `json:"answering"`
	Leaders    int                 `json:"leaders"`
	Preferred  int                 `json:"preferred_leaders"` // partitions that it should lead
	Replicas   int                 `json:"replicas"`
	OutOfSync  int                 `json:"replicas_out_of_sync"`
	Size       *int64              `json:"size_bytes"`
	FailedDirs *int64              `json:"failed_log_dirs"` // which Size leaves out
	Error      *string             `json:"error"`           // why it does not respond

	Drained *bool `json:"drained"` // null if the brokers do not keep that, or it could not be read

	Release *string           `json:"barnabas_version"`
	Uptime  *int64            `json:"uptime_seconds"`
	Fill    cluster.FillState `json:"disk_forecast"`
	FullIn  *int64            `json:"disk_full_in_seconds"`
	FillDir *string           `json:"disk_forecast_log_dir"`

	Process cluster.BrokerProcess `json:"-"`
	Address string                `json:"-"`
}

// BrokersOf lists the brokers of a snapshot, including those that are down.
func BrokersOf(s *cluster.Snapshot) *Brokers {
	d := &Brokers{Version: Version, Brokers: []Broker{}, ZooKeeper: zooKeeperState(s), Notes: brokerNotes(s)}
	if !s.ControllerInactive {
		d.Controller = Known(int64(s.Controller))
	}
	for _, b := range s.BrokerStatuses() {
		isController := d.Controller != nil && *d.Controller == int64(b.ID)
		line := Broker{ID: b.ID, Controller: isController && b.State != cluster.BrokerDown,
			State: b.State, Answering: b.State == cluster.BrokerUp,
			Leaders: b.Leaders, Preferred: b.Preferred, Replicas: b.Replicas, OutOfSync: b.OutOfSync, Address: b.Address()}
		if b.Host != "" {
			line.Host, line.Port = &b.Host, &b.Port
		}
		if b.Rack != "" {
			line.Rack = &b.Rack
		}
		if s.Records != nil {
			line.Drained = &b.Drained
		}
		switch b.State {
		case cluster.BrokerDown:
			line.Error = new("not registered in ZooKeeper")
		case cluster.BrokerUnresponsive:
			line.Error = new(fmt.Sprint(s.Silent[b.ID]))
		}
		if dirs, reported := s.Dirs[b.ID]; reported {
			line.addDirs(dirs)
		}
		line.addProcess(s.Process(b.ID))
		d.Brokers = append(d.Brokers, line)
		d.Partitions += b.Preferred
		d.Offline += b.Preferred - b.Leaders
	}
	return d
}

func (b *Broker) addProcess(p cluster.BrokerProcess) {
	b.Process, b.Fill, b.Release, b.FillDir = p, p.Fill, UnlessEmpty(p.Version), UnlessEmpty(p.Dir)
	if p.Known {
		b.Uptime = new(int64(p.Uptime.Seconds()))
	}
	if p.Fill == cluster.Filling {
		b.FullIn = new(int64(p.FullIn.Seconds()))
	}
}

func (b *Broker) addDirs(dirs []cluster.Dir) {
	var bytes, failed int64
	for _, dir := range dirs {
		if dir.Err != nil {
			failed++
		}
		for _, r := range dir.Replicas {
			bytes += r.Size
		}
	}
	b.FailedDirs = &failed
	if bytes > 0 || failed == 0 {
		b.Size = &bytes
	}
}

// brokerNotes names what the rows leave out: the replicas of hidden topics, and drained brokers that
// have no row because they are empty and stopped.
func brokerNotes(s *cluster.Snapshot) (notes []string) {
	if s.Unread.Has(cluster.HiddenTopicsCheck) {
		notes = append(notes, cluster.HiddenTopics.String())
	}
	listed := s.BrokerStatuses()
	var stopped []int32
	for id, record := range s.Records {
		if record.Drained && !slices.ContainsFunc(listed, func(b cluster.BrokerStatus) bool { return b.ID == id }) {
			stopped = append(stopped, id)
		}
	}
	if len(stopped) > 0 {
		notes = append(notes, "drained and not running: "+plan.BrokerList(stopped)+". Run 'barnabas broker undrain' before you use such an id again")
	}
	return notes
}
