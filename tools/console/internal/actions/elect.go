package actions

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/internal/reassignment"
)

func ElectAction() core.Action {
	return core.Action{Path: "/do/elect", Title: "Elect preferred leaders",
		Fields: func(_ context.Context, _ *core.Console, in url.Values) ([]core.Field, error) {
			return []core.Field{{Name: "topic", Label: "Topic", Value: in.Get("topic"), Kind: "text", Help: "empty for all topics"}}, nil
		},
		Preview: previewElection, Do: electLeaders,
		Back: func(in url.Values) string {
			if in.Get("topic") != "" {
				return core.Link("/topic", "name", in.Get("topic"))
			}
			return "/"
		},
	}
}

// electable returns the partitions that are not led by their preferred replica, and those of them
// whose preferred replica is in the ISR.
func electable(ctx context.Context, c *core.Console, topic string) (all, ready []plan.Partition, rows [][]string, err error) {
	s, err := c.Snapshot(ctx, time.Second)
	if err != nil {
		return nil, nil, nil, err
	}
	for _, t := range s.Topics {
		if topic != "" && t.Name != topic {
			continue
		}
		for _, p := range t.Partitions {
			if p.Leader == p.Preferred() {
				continue
			}
			key := plan.Partition{Topic: t.Name, ID: p.ID}
			all = append(all, key)
			will := "unchanged: the preferred replica is not in the ISR"
			registered := slices.ContainsFunc(s.Brokers, func(b cluster.Broker) bool { return b.ID == p.Preferred() })
			if !registered || s.Silent[p.Preferred()] != nil || slices.Contains(p.Offline, p.Preferred()) {
				will = "unchanged: the preferred replica is offline"
			} else if slices.Contains(p.ISR, p.Preferred()) && !p.Unavailable() { // an offline partition keeps a dead replica in its ISR
				ready, will = append(ready, key), "broker "+strconv.Itoa(int(p.Preferred()))
			}
			rows = append(rows, []string{key.String(), leaderName(p), will})
		}
	}
	return all, ready, rows, nil
}

func leaderName(p cluster.Partition) string {
	if p.Unavailable() {
		return "none"
	}
	return "broker " + strconv.Itoa(int(p.Leader))
}

func previewElection(ctx context.Context, c *core.Console, in url.Values) (*core.Preview, error) {
	topic := in.Get("topic")
	all, ready, rows, err := electable(ctx, c, topic)
	if err != nil {
		return nil, err
	}
	if len(ready) == 0 {
		if len(all) > 0 {
			return nil, errors.New("no election is possible: the preferred replicas are not in the ISR or are offline")
		}
		return nil, errors.New("every partition is already led by its preferred replica")
	}
	p := &core.Preview{Sentence: "The preferred replicas of " + core.Plural(len(ready), "partition") + " become leaders. Clients follow within moments; no data is copied.", Heading: []string{"Partition", "Current leader", "New leader"}, Rows: rows}
	elect := []string{"kafka-leader-election.sh", "--bootstrap-server", c.Bootstrap, "--election-type", "preferred"}
	if file := c.Connection().CommandConfig; file != "" {
		elect = append(elect, "--admin.config", file)
	}
	p.Commands = []string{core.Command(slices.Concat(elect, []string{"--all-topic-partitions"})...)}
	own := "--all"
	if topic != "" {
		var entries []string
		for _, one := range ready {
			entries = append(entries, fmt.Sprintf(`{"topic":%q,"partition":%d}`, one.Topic, one.ID))
		}
		own, p.Commands[0] = topic, core.Command("echo", `{"partitions":[`+strings.Join(entries, ",")+"]}")+" > election.json && "+core.Command(slices.Concat(elect, []string{"--path-to-json-file", "election.json"})...)
	}
	if topic == "" || topic[0] != '-' {
		p.Commands = append(c.Commands([]string{"elect", own}, nil), p.Commands...)
	}
	return p, nil
}

func electLeaders(ctx context.Context, c *core.Console, in url.Values) (string, error) {
	_, ready, _, err := electable(ctx, c, in.Get("topic"))
	if err != nil {
		return "", err
	}
	if len(ready) == 0 { // elected in the meantime; an empty list would mean all partitions
		return "no leader election was needed", nil
	}
	failed, err := reassignment.Elect(ctx, c.Cluster, cluster.ElectPreferred, ready)
	if err != nil {
		return "", err
	}
	if len(failed) > 0 {
		return core.Plural(len(failed), "partition") + " could not be elected:", &cluster.RefusedError{Partitions: failed}
	}
	return "elected the preferred leaders of " + core.Plural(len(ready), "partition"), nil
}
