package native

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/internal/diagnose/finding"
	"barnabas/internal/documents"
)

type brokersDocument documents.Brokers

func (d *brokersDocument) show(w io.Writer) {
	rows := [][]string{{"BROKER", "ADDRESS", "RACK", "ROLE", "LEADERS", "PREFERRED",
		"REPLICAS", "OUT-OF-SYNC", "SIZE", "VERSION", "UPTIME", "DISK-FULL", "STATE"}}
	for _, b := range d.Brokers {
		role, state := "-", "answers"
		if b.Controller {
			role = "controller"
		}
		switch {
		case b.State == cluster.BrokerDown:
			state = "down: " + *b.Error
		case b.Error != nil:
			state = "does not respond: " + *b.Error
		case orNone(b.FailedDirs) > 0:
			state += fmt.Sprintf("; log directories offline: %d", *b.FailedDirs)
		}
		if b.Drained != nil && *b.Drained {
			state += "; drained"
		}
		rows = append(rows, []string{strconv.Itoa(int(b.ID)), orDash(b.Address), textOrDash(b.Rack),
			role, strconv.Itoa(b.Leaders), strconv.Itoa(b.Preferred), strconv.Itoa(b.Replicas),
			strconv.Itoa(b.OutOfSync), size(b.Size), b.Process.VersionText(), b.Process.UptimeText(), b.Process.FullText(), state})
	}
	columns(w, rows)
	if d.Offline > 0 {
		fmt.Fprintf(w, "\nWithout a leader: %d of %s.\n", d.Offline, count(d.Partitions, "partition"))
	}
	if d.ZooKeeper == cluster.ZooKeeperUnavailable {
		fmt.Fprintln(w, "\nZooKeeper is unavailable: this list may be stale.")
	}
	for _, note := range d.Notes {
		fmt.Fprintf(w, "\nNote: %s.\n", note)
	}
}

// BrokerCommands returns the native subcommands of `barnabas broker`.
func BrokerCommands() []*cli.Command {
	return []*cli.Command{brokerList(), brokerDescribe(), brokerDrain(), brokerUndrain(), brokerOKToStop()}
}

func brokerList() *cli.Command {
	return command{
		name: "list", usage: "list brokers with their leader and replica counts", watchable: true,
		help: `Lists the registered brokers, and those that have replicas and are not registered. The state is up, unresponsive (registered, but does not respond) or down. The metadata has no address for a broker that is down; its rack is the last one. A drained broker gets no new replicas until 'barnabas broker undrain'. DISK-FULL is when the first of its disks will be full at the recent rate. Apache Kafka reports no version, uptime, forecast, last rack or drained mark.

Fields: controller, brokers (id, host, port, rack, controller, state, answering, leaders, preferred_leaders, replicas, replicas_out_of_sync, size_bytes, failed_log_dirs, error, drained, barnabas_version, uptime_seconds, disk_forecast (filling, not_filling, measuring, not_available or unknown), disk_full_in_seconds, disk_forecast_log_dir), partitions, offline_partitions, zookeeper, notes (if there are any).`,
		run: func(c *call) (document, error) {
			s, err := c.brokersSnapshot()
			if err != nil {
				return nil, err
			}
			return (*brokersDocument)(documents.BrokersOf(s)), nil
		},
	}.build()
}

func (c *call) brokersSnapshot() (*cluster.Snapshot, error) {
	s, err := c.cluster.Snapshot(c.ctx, time.Now(), false)
	if err != nil {
		return nil, err
	}
	return s, s.MetadataError()
}

type describedBrokers struct {
	Version int               `json:"version"`
	Brokers []describedBroker `json:"brokers"`
}

type describedBroker struct {
	documents.Broker
	subjectFindings
}

func (d *describedBrokers) show(w io.Writer) {
	for i, b := range d.Brokers {
		if i > 0 {
			fmt.Fprintln(w)
		}
		(&brokersDocument{Brokers: []documents.Broker{b.Broker}}).show(w)
		b.showFindings(w)
	}
}

func brokerDescribe() *cli.Command {
	return command{
		name: "describe", usage: "show brokers with their findings", arguments: "BROKER...", minArgs: 1, maxArgs: -1, watchable: true,
		help: `Shows each broker as list does, with the findings of doctor about it and its log directories, and those that it causes. Findings do not change the exit code.

Fields: brokers (the fields of list, ` + subjectFindingsFields + `).

    barnabas broker describe 3`,
		run: func(c *call) (document, error) {
			s, err := c.brokersSnapshot()
			if err != nil {
				return nil, err
			}
			d, all, diagnosis := &describedBrokers{Version: documents.Version}, documents.BrokersOf(s).Brokers, c.diagnosisOf(s)
			for _, text := range c.Args().Slice() {
				id, err := brokerID(text)
				if err != nil {
					return nil, err
				}
				at := slices.IndexFunc(all, func(b documents.Broker) bool { return b.ID == id })
				if at < 0 {
					return nil, &cluster.NotFoundError{Kind: "broker", Name: text}
				}
				d.Brokers = append(d.Brokers, describedBroker{all[at], diagnosis.of(finding.Broker(id))})
			}
			return d, nil
		},
	}.build()
}
