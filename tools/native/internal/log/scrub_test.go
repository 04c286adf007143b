package log

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
)

func TestScrubAndSkipUsageErrors(t *testing.T) {
	for call, want := range map[string]string{
		"log scrub --partition 1":                         "--partition needs --topic",
		"log scrub --topic=":                              "--topic is empty",
		"log scrub --topic t --partition 4294967296":      "is not a partition number",
		"log scrub --rate fast":                           `"fast" is not a rate`,
		"log scrub --broker one":                          "one",
		"log skip --topic t --offsets 1-2":                "--topic, --partition and --offsets are required",
		"log skip --topic t --partition 0 --offsets 9-2":  "is not a range such as",
		"log skip --topic t --partition 0 --offsets -1-2": "is not a range such as",
		"log skip --topic t --partition 0 --offsets 5-":   "is not a range such as",
	} {
		got := program.Offline(t).Run(call)
		assert.Equal(t, command.WrongUsage, got.Code, call)
		assert.Contains(t, got.Stderr, want, call)
	}
}

func TestAScrubIsSoundOnlyIfEverythingWasChecked(t *testing.T) {
	status := &extension.StorageStatus{Counts: extension.Counts{Found: 5, Repaired: 5}, Job: &extension.ScrubJob{Done: true, ReplicasDone: 3, BytesRead: 2000, Before: extension.Counts{Found: 4, Repaired: 4}}}
	statuses := map[int32]*extension.StorageStatus{1: status}
	assert.NoError(t, scrubDocumentOf(statuses, nil).exit())

	failed := map[int32]error{2: cluster.ErrNoScrubber}
	d := scrubDocumentOf(statuses, failed)
	assert.Equal(t, command.Incomplete, d.exit())
	var out strings.Builder
	d.Show(&out)
	assert.Equal(t, `BROKER  REPLICAS  READ    FOUND  REPAIRED  REBUILT-FILES  LEFT
1       3         2.0 kB  1      1         0              0
2       -         -       -      -         -              -
Not checked on broker 2: not available: the broker is Apache Kafka, or lacks this feature
`, out.String())

	status.Suspect = 1
	assert.Equal(t, command.Incomplete, scrubDocumentOf(statuses, nil).exit())
	status.Suspect = 0

	status.Job.Failed, status.Job.Failures = 3, []string{"t-0: too many open files"}
	d = scrubDocumentOf(statuses, nil)
	assert.Equal(t, command.Incomplete, d.exit())
	assert.Equal(t, []string{"t-0: too many open files", "and 2 more"}, d.Brokers[0].Errors)

	status.Unrepaired, status.Ranges = 1, []extension.DamagedRange{{Topic: "t", From: 5, To: 9}}
	assert.Equal(t, command.Unhealthy, scrubDocumentOf(statuses, failed).exit())
}

func TestARangeIsSkippedOnlyWhenNoReplicaMayHaveIt(t *testing.T) {
	with := func(to int64, noCopy bool) *extension.StorageStatus {
		return &extension.StorageStatus{Ranges: []extension.DamagedRange{{Topic: "t", From: 5, To: to, NoCopy: noCopy}}}
	}
	type statuses = map[int32]*extension.StorageStatus
	skip, forced := extension.Skip{Topic: "t", From: 5, To: 9}, extension.Skip{Topic: "t", From: 5, To: 9, Force: true}
	kafka, down := map[int32]error{3: cluster.ErrNoScrubber}, map[int32]error{3: command.ErrBrokerDown}

	brokers, err := skipTargets(skip, statuses{1: with(9, true), 2: with(9, true), 4: with(12, false)}, kafka)
	require.NoError(t, err)
	assert.Equal(t, []int32{1, 2}, brokers)

	_, err = skipTargets(skip, statuses{1: with(9, true), 2: with(9, false)}, down)
	assert.ErrorContains(t, err, "may still be repaired: broker 2 is still looking for a good copy; broker 3 could not be asked: the broker is down")
	brokers, err = skipTargets(forced, statuses{1: with(9, true), 2: with(9, false)}, down)
	require.NoError(t, err)
	assert.Equal(t, []int32{1, 2}, brokers)

	_, err = skipTargets(forced, statuses{1: with(12, true)}, nil)
	assert.EqualError(t, err, "damaged range 5-8 of t-0 does not exist; the damaged ranges are 5-11 on broker 1")
	assert.Equal(t, command.NotFound, command.ExitOf(err))
	_, err = skipTargets(skip, nil, kafka)
	assert.ErrorContains(t, err, "not available")
	assert.Equal(t, command.Failed, command.ExitOf(err))
}
