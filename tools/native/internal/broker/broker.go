package broker

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/findings"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
)

type brokersDocument documents.Brokers

func (d *brokersDocument) Show(w io.Writer) {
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
		case output.OrNone(b.FailedDirs) > 0:
			state += fmt.Sprintf("; log directories offline: %d", *b.FailedDirs)
		}
		if b.Drained != nil && *b.Drained {
			state += "; drained"
		}
		rows = append(rows, []string{strconv.Itoa(int(b.ID)), output.OrDash(b.Address), output.TextOrDash(b.Rack),
			role, strconv.Itoa(b.Leaders), strconv.Itoa(b.Preferred), strconv.Itoa(b.Replicas),
			strconv.Itoa(b.OutOfSync), output.Size(b.Size), b.Process.VersionText(), b.Process.UptimeText(), b.Process.FullText(), state})
	}
	output.Columns(w, rows)
	if d.Offline > 0 {
		fmt.Fprintf(w, "\nWithout a leader: %d of %s.\n", d.Offline, phrase.Count(d.Partitions, "partition"))
	}
	if d.ZooKeeper == cluster.ZooKeeperUnavailable {
		fmt.Fprintln(w, "\nZooKeeper is unavailable: this list may be stale.")
	}
	for _, note := range d.Notes {
		fmt.Fprintf(w, "\nNote: %s.\n", note)
	}
}

// Commands returns the native subcommands of `barnabas broker`.
func Commands() []*cli.Command {
	return []*cli.Command{brokerList(), brokerDescribe(), brokerDrain(), brokerUndrain(), brokerOKToStop()}
}

func brokerList() *cli.Command {
	return command.Spec{
		Name: "list", Usage: "list brokers with their leader and replica counts", Watchable: true,
		Help: `Lists the registered brokers, and those that have replicas and are not registered. The state is up, unresponsive (registered, but does not respond) or down. The metadata has no address for a broker that is down; its rack is the last one. A drained broker gets no new replicas until 'barnabas broker undrain'. DISK-FULL is when the first of its disks will be full at the recent rate. Apache Kafka reports no version, uptime, forecast, last rack or drained mark.

Fields: controller, brokers (id, host, port, rack, controller, state, answering, leaders, preferred_leaders, replicas, replicas_out_of_sync, size_bytes, failed_log_dirs, error, drained, barnabas_version, uptime_seconds, disk_forecast (filling, not_filling, measuring, not_available or unknown), disk_full_in_seconds, disk_forecast_log_dir), partitions, offline_partitions, zookeeper, notes (if there are any).`,
		Run: func(c *command.Call) (output.Document, error) {
			s, err := brokersSnapshot(c)
			if err != nil {
				return nil, err
			}
			return (*brokersDocument)(documents.BrokersOf(s)), nil
		},
	}.Build()
}

func brokersSnapshot(c *command.Call) (*cluster.Snapshot, error) {
	s, err := c.Cluster.Snapshot(c.Ctx, time.Now(), false)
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
	findings.OfSubject
}

func (d *describedBrokers) Show(w io.Writer) {
	for i, b := range d.Brokers {
		if i > 0 {
			fmt.Fprintln(w)
		}
		(&brokersDocument{Brokers: []documents.Broker{b.Broker}}).Show(w)
		b.ShowFindings(w)
	}
}

func brokerDescribe() *cli.Command {
	return command.Spec{
		Name: "describe", Usage: "show brokers with their findings", Arguments: "BROKER...", MinArgs: 1, MaxArgs: -1, Watchable: true,
		Help: `Shows each broker as list does, with the findings of doctor about it and its log directories, and those that it causes. Findings do not change the exit code.

Fields: brokers (the fields of list, ` + findings.Fields + `).

    barnabas broker describe 3`,
		Run: func(c *command.Call) (output.Document, error) {
			s, err := brokersSnapshot(c)
			if err != nil {
				return nil, err
			}
			d, all, diagnosis := &describedBrokers{Version: documents.Version}, documents.BrokersOf(s).Brokers, findings.DiagnosisOf(c, s)
			for _, text := range c.Args().Slice() {
				id, err := input.BrokerID(text)
				if err != nil {
					return nil, err
				}
				at := slices.IndexFunc(all, func(b documents.Broker) bool { return b.ID == id })
				if at < 0 {
					return nil, &cluster.NotFoundError{Kind: "broker", Name: text}
				}
				d.Brokers = append(d.Brokers, describedBroker{all[at], diagnosis.Of(finding.Broker(id))})
			}
			return d, nil
		},
	}.Build()
}
