package log

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/input/units"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func logSkip() *cli.Command {
	return command.Spec{
		Name: "skip", Usage: "give up damaged records of which no replica has a good copy", Alters: true, Risky: true,
		Help: `Gives up one damaged range of offsets on every replica that reports it. Its records are lost, and consumers continue after it. The offsets must be exactly those that 'barnabas doctor' or 'barnabas log scrub' shows. It needs Alter and Describe on the cluster.

Without --force it changes nothing while a replica may still have a good copy or cannot be asked. Exits with 3 if no replica reports the range.

` + command.ChangeFields + `

    barnabas log skip --topic orders:3 --offsets 1200-1349 --dry-run`,
		Flags: []cli.Flag{
			input.OnePartitionFlag(),
			&cli.Int64Flag{Name: "partition", DefaultText: "none", Usage: "the partition `N`, if --topic has only the name"},
			&cli.StringFlag{Name: "offsets", Usage: "the damaged range, as `FIRST-LAST` (required)"},
			&cli.BoolFlag{Name: "force", Usage: "skip the range even if a replica may still have a good copy"},
		},
		Run: skipDamage,
	}.Build()
}

// readOffsets reads FIRST-LAST, or one offset, as a half-open range.
func readOffsets(text string) (from, to int64, err error) {
	first, last, two := strings.Cut(text, "-")
	if !two {
		last = first
	}
	if strings.Contains(text, ",") { // skipping loses records, so a list must not pass for one offset
		return 0, 0, command.UsageErrorf("--offsets %q is not a range such as 1200-1349: write it without commas", text)
	}
	from, err1 := units.Count(first)
	to, err2 := units.Count(last)
	if err1 != nil || err2 != nil || to < from || to == math.MaxInt64 {
		return 0, 0, command.UsageErrorf("--offsets %q is not a range such as 1200-1349", text)
	}
	return from, to + 1, nil
}

func skipDamage(c *command.Call) (output.Document, error) {
	scope, err := partitionScope(c)
	if err != nil {
		return nil, err
	}
	if scope.Partition == nil || !c.IsSet("offsets") {
		return nil, command.UsageErrorf("--topic, --partition and --offsets are required")
	}
	skip := extension.Skip{Topic: scope.Topic, Partition: *scope.Partition, Force: c.Bool("force")}
	if skip.From, skip.To, err = readOffsets(c.String("offsets")); err != nil {
		return nil, err
	}
	up, unknown, err := c.BrokersWith(scope)
	if err != nil {
		return nil, err
	}
	statuses, failures := c.Cluster.Damage(c.Ctx, up, extension.LogDirsQuery{Scope: scope})
	maps.Copy(unknown, failures)
	brokers, err := skipTargets(skip, statuses, unknown)
	if err != nil {
		return nil, err
	}
	name, offsets := plan.Partition{Topic: skip.Topic, ID: skip.Partition}.String(), fmt.Sprintf("offsets %d-%d", skip.From, skip.To-1)
	if err := c.Confirm(fmt.Sprintf("giving up %s of %s", offsets, name), name); err != nil {
		return nil, err
	}
	d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
	var results map[int32]error
	if !d.DryRun {
		results = c.Cluster.DamageCommand(c.Ctx, brokers, extension.ScrubberCommand{Skip: &skip})
	}
	var errs []error
	for _, id := range brokers {
		errs = append(errs, d.Result(command.Change{Kind: "replica", Name: fmt.Sprintf("%s on broker %d", name, id), Action: "skip", What: offsets}, results[id]))
	}
	return d, command.ExitOfFirst(errs)
}

// skipTargets returns the brokers that report the range, or why it is not skipped.
func skipTargets(skip extension.Skip, statuses map[int32]*extension.StorageStatus, unknown map[int32]error) (brokers []int32, err error) {
	what := fmt.Sprintf("%d-%d of %s", skip.From, skip.To-1, plan.Partition{Topic: skip.Topic, ID: skip.Partition})
	var others, obstacles []string
	for _, l := range damageLines(statuses) {
		if l.First != skip.From || l.Last != skip.To-1 {
			others = append(others, fmt.Sprintf("%d-%d on broker %d", l.First, l.Last, l.Broker))
			continue
		}
		brokers = append(brokers, l.Broker)
		if !l.NoCopy {
			obstacles = append(obstacles, fmt.Sprintf("broker %d is still looking for a good copy", l.Broker))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(unknown)) {
		// Kafka's brokers serve their copy to the repair, so NoCopy covers them.
		if len(brokers) == 0 || !errors.Is(unknown[id], cluster.ErrNoScrubber) {
			obstacles = append(obstacles, fmt.Sprintf("broker %d could not be asked: %v", id, unknown[id]))
		}
	}
	switch {
	case len(brokers) == 0 && len(others) > 0:
		return nil, fmt.Errorf("%w; the damaged ranges are %s", &cluster.NotFoundError{Kind: "damaged range", Name: what}, output.FirstFew(others))
	case len(brokers) == 0 && len(obstacles) > 0:
		return nil, fmt.Errorf("no replica reports offsets %s as damaged, but %s", what, strings.Join(obstacles, "; "))
	case len(brokers) == 0:
		return nil, &cluster.NotFoundError{Kind: "damaged range", Name: what}
	case len(obstacles) > 0 && !skip.Force:
		return nil, fmt.Errorf("offsets %s may still be repaired: %s. Nothing was changed; --force skips them anyway", what, strings.Join(obstacles, "; "))
	}
	return brokers, nil
}
