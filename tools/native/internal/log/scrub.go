package log

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func logScrub() *cli.Command {
	rate := input.RateFlag("read each log directory at up to `RATE`, such as 200MB/s", "rate")
	rate.DefaultText = "barnabas.scrub.max.bytes.per.second"
	return command.Spec{
		Name: "scrub", Usage: "check the replicas of a running cluster for damage now", Alters: true, LongRunning: true,
		Help: `Makes the brokers read and verify their replicas, as their background scrubbers do once per barnabas.scrub.period.ms. Leaders also download and verify all remote segments of tiered topics. It prints progress on standard error, waits for repairs, and reports what was found, repaired and left. Interrupting it cancels the scrub. It needs Alter and Describe on the cluster.

Exits with 5 if damage is left, and with 6 if a broker or a replica could not be checked. Apache Kafka's brokers have no scrubber. The counts cover the whole broker while the command ran.

Fields: sound (null if unknown), brokers (id, replicas, bytes_read, found, repaired, rebuilt_files, unrepaired, errors), damage (` + damageFields + `). With --dry-run it lists the brokers that it would ask, as dry_run and changes.

    barnabas log scrub
    barnabas log scrub --broker 2 --throttle 200MB/s
    barnabas log scrub --topic orders:3 -o json`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "broker", Usage: "only the broker with this `ID`"},
			&cli.StringFlag{Name: "topic", Usage: "only the replicas of `TOPIC`, or of TOPIC:PARTITION"},
			&cli.Int64Flag{Name: "partition", DefaultText: "all", Usage: "only partition `N` of --topic"},
			rate,
			&cli.DurationFlag{Name: "repair-wait", Value: 30 * time.Second, Usage: "stop waiting for repairs when none has finished for `DURATION`"},
		},
		Run: scrubLogs,
	}.Build()
}

// partitionScope reads --topic and --partition.
func partitionScope(c *command.Call) (extension.Scope, error) {
	topic, err := input.CutPartitions(c, c.String("topic"))
	scope, n := extension.Scope{Topic: topic}, c.Int64("partition")
	switch {
	case err != nil:
		return scope, err
	case c.IsSet("topic") && scope.Topic == "":
		return scope, command.UsageErrorf("--topic is empty")
	case !c.IsSet("partition"):
	case scope.Topic == "":
		return scope, command.UsageErrorf("--partition needs --topic")
	case n < 0 || n > math.MaxInt32:
		return scope, command.UsageErrorf("--partition %d is not a partition number", n)
	default:
		scope.Partition = new(int32(n))
	}
	return scope, nil
}

// scrubRun is one run of log scrub.
type scrubRun struct {
	*command.Call
	request      extension.Scrub
	active       []int32 // brokers that have the job
	status       map[int32]*extension.StorageStatus
	failed       map[int32]error
	lastResponse map[int32]time.Time
}

func scrubLogs(c *command.Call) (output.Document, error) {
	r, err := newScrubRun(c)
	if err != nil {
		return nil, err
	}
	if c.Bool("dry-run") {
		return r.preview()
	}
	refused := c.Cluster.DamageCommand(c.Ctx, r.active, extension.ScrubberCommand{Scrub: &r.request})
	defer r.cancel(slices.Clone(r.active))
	for id, err := range refused {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			return nil, fmt.Errorf("broker %d refused the scrub, which needs Alter on the cluster: %w", id, err)
		}
		r.drop(id, err)
	}
	if err := r.wait(); err != nil {
		return nil, err
	}
	d := scrubDocumentOf(r.status, r.failed)
	return d, d.exit()
}

func newScrubRun(c *command.Call) (r *scrubRun, err error) {
	r = &scrubRun{Call: c, request: extension.Scrub{ID: rand.Text()}, status: map[int32]*extension.StorageStatus{}, lastResponse: map[int32]time.Time{}}
	if r.request.Scope, err = partitionScope(c); err != nil {
		return nil, err
	}
	if r.request.Rate, err = input.RateLimit(c); err != nil {
		return nil, err
	}
	var only int32
	if c.IsSet("broker") {
		if only, err = input.BrokerID(c.String("broker")); err != nil {
			return nil, err
		}
	}
	if r.active, r.failed, err = c.BrokersWith(r.request.Scope); err != nil {
		return nil, err
	}
	if c.IsSet("broker") {
		r.active = slices.DeleteFunc(r.active, func(id int32) bool { return id != only })
		maps.DeleteFunc(r.failed, func(id int32, _ error) bool { return id != only })
		switch {
		case len(r.active)+len(r.failed) > 0:
		case r.request.Topic != "":
			return nil, &cluster.NotFoundError{Kind: "replica", Name: fmt.Sprintf("%s on broker %d", r.request.Topic, only)}
		default:
			return nil, &cluster.NotFoundError{Kind: "broker", Name: fmt.Sprint(only)}
		}
	}
	for _, id := range r.active {
		r.lastResponse[id] = time.Now()
	}
	return r, nil
}

func (r *scrubRun) preview() (output.Document, error) {
	d := &command.Changes{Version: documents.Version, DryRun: true, Changes: []command.Change{}}
	what := cmp.Or(r.request.Topic, "all replicas")
	if id := r.request.Partition; id != nil {
		what = plan.Partition{Topic: what, ID: *id}.String()
	}
	for _, id := range slices.Concat(r.active, slices.Sorted(maps.Keys(r.failed))) {
		_ = d.Result(command.Change{Kind: "broker", Name: fmt.Sprint(id), Action: "scrub", What: what}, r.failed[id])
	}
	if len(r.failed) > 0 {
		return d, command.Incomplete
	}
	return d, nil
}

func (r *scrubRun) drop(id int32, err error) {
	r.failed[id] = err
	r.active = slices.DeleteFunc(r.active, func(other int32) bool { return other == id })
}

// cancel stops the jobs that are not known to be done.
func (r *scrubRun) cancel(brokers []int32) {
	brokers = slices.DeleteFunc(brokers, func(id int32) bool { return r.status[id] != nil && r.status[id].Job.Done })
	r.Cluster.DamageCommand(context.WithoutCancel(r.Ctx), brokers, extension.ScrubberCommand{Cancel: r.request.ID})
}

// poll updates the status of the brokers, and reports whether all of them responded.
func (r *scrubRun) poll() bool {
	const silence = 30 * time.Second // after which a broker is given up
	statuses, failures := r.Cluster.Damage(r.Ctx, r.active, extension.LogDirsQuery{Scope: r.request.Scope, Job: r.request.ID})
	for id, status := range statuses {
		if status.Job == nil {
			r.drop(id, errors.New("the broker restarted during the scrub"))
			continue
		}
		r.status[id], r.lastResponse[id] = status, time.Now()
	}
	for id, err := range failures {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) || time.Since(r.lastResponse[id]) >= silence {
			r.drop(id, err)
		}
	}
	return len(failures) == 0
}

// scrubTotals is the sum over the brokers that have the job.
type scrubTotals struct {
	running, replicas, checked, repairing int
	bytes, decodeBytes, repaired          int64
}

func (r *scrubRun) totals() (t scrubTotals) {
	for _, id := range r.active {
		s := r.status[id]
		if s == nil || !s.Job.Done {
			t.running++
		}
		if s == nil {
			continue
		}
		t.replicas, t.checked = t.replicas+s.Job.Replicas, t.checked+s.Job.ReplicasDone
		t.bytes, t.decodeBytes, t.repaired = t.bytes+s.Job.Bytes, t.decodeBytes+min(s.Job.BytesRead, s.Job.Bytes), t.repaired+s.Repaired
		t.repairing += s.Suspect
		for _, d := range s.Ranges {
			if !d.NoCopy {
				t.repairing++
			}
		}
	}
	return t
}

// wait returns when the jobs are done, and repairs are done or make no progress.
func (r *scrubRun) wait() error {
	printed, advanced, repaired := time.Now(), time.Now(), int64(0)
	for pause := command.ProgressPause / 16; ; pause = min(2*pause, command.ProgressPause) {
		select {
		case <-r.Ctx.Done():
		case <-time.After(pause):
		}
		current := r.poll()
		if r.Ctx.Err() != nil {
			return &command.InterruptedError{What: "the scrub was cancelled; repairs continue"}
		}
		t := r.totals()
		if t.running > 0 || t.repaired != repaired {
			advanced, repaired = time.Now(), t.repaired
		}
		if current && t.running == 0 && (t.repairing == 0 || time.Since(advanced) >= r.Duration("repair-wait")) {
			return nil
		}
		if time.Since(printed) < command.ProgressEvery {
			continue
		}
		printed = time.Now()
		if t.running == 0 && t.repairing > 0 {
			r.Note("Waiting for %s", phrase.Count(t.repairing, "repair"))
		} else {
			r.Note("Checked %d of %s, %s of %s", t.checked, phrase.Count(t.replicas, "replica"), cluster.ByteCount(t.decodeBytes), cluster.ByteCount(t.bytes))
		}
	}
}
