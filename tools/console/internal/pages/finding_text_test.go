package pages

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/diagnose/finding"
)

func TestAnEffectLosesOnlyWhatItsFaultSays(t *testing.T) {
	fault := findingRow{Finding: finding.Finding{Summary: "broker 3 is down (a-0, a-1)", About: finding.Brokers(3)}}
	for summary, c := range map[string]struct {
		cause      []int32
		partitions []string
		want       string
	}{
		"broker 3 is down, which leaves 2 partitions offline (a-0, a-1): no leader": {[]int32{3}, []string{"a-0", "a-1"}, "2 partitions offline: no leader"},
		"broker 3 is down, which leaves 1 partition offline (a-1)":                  {[]int32{3}, []string{"a-1"}, "1 partition offline (a-1)"},
		"brokers 2, 3 are down, which leaves 1 partition offline":                   {[]int32{2, 3}, nil, "brokers 2, 3 are down, which leaves 1 partition offline"},
	} {
		causeText := strings.SplitAfter(summary, "leaves ")[0]
		effect := findingRow{Finding: finding.Finding{Summary: summary, Subjects: c.partitions, CauseText: causeText, Cause: finding.Brokers(c.cause...)}}
		effect.dropCause(fault)
		assert.Equal(t, c.want, effect.Summary)
	}
}

func TestAnEffectDoesNotRepeatItsBrokersAsLinks(t *testing.T) {
	fault := findingRow{Finding: finding.Finding{Summary: "broker 1 is down", About: finding.Brokers(1)}}
	group := linkOf(finding.Group("billing"))
	effect := findingRow{Links: []subjectLink{linkOf(finding.Broker(2)), group},
		Finding: finding.Finding{Summary: "brokers 1, 2 are down, which leaves 1 partition offline",
			CauseText: "brokers 1, 2 are down, which leaves ", Cause: finding.Brokers(1, 2)}}
	effect.dropCause(fault)
	assert.Equal(t, []subjectLink{group}, effect.Links)
}

func TestOnlyAFindingsOwnPartitionsAreLinkedInItsText(t *testing.T) {
	row := findingRow{Finding: finding.Finding{About: []finding.Subject{finding.Partition("a.b-1", 2)}}}
	assert.Equal(t, []subjectLink{{Text: "client-7 writes "}, {"a.b-1-2", "/topic?name=a.b-1#p-2"}, {Text: ", not a.b-1-20."}},
		row.Linked("client-7 writes a.b-1-2, not a.b-1-20."))
}

func TestDoctorCountsInternalPartitionsOnlyInTheText(t *testing.T) {
	rows := findingRows([]finding.Finding{{Summary: "broker 3 is down (a-0 and 1 more)",
		About: []finding.Subject{finding.Broker(3), finding.Partition("a", 0), finding.Partition("__consumer_offsets", 0)}}}, doctorLinks)
	assert.Equal(t, []subjectLink{{"broker 3", "/broker?id=3"}}, rows[0].Links)
	assert.Equal(t, 1, rows[0].More)
	assert.True(t, rows[0].Counted)
}

func TestDoctorNamesADeadBrokerOnce(t *testing.T) {
	f := consoletest.NewFake()
	f.State = consoletest.WithoutBroker(3)
	assert.Equal(t, 1, strings.Count(consoletest.Serve(t, f, nil).Page("/doctor"), "broker 3 is down"))
}

func TestTheUsersTopicsComeBeforeInternalOnes(t *testing.T) {
	f := consoletest.NewFake()
	offsets := f.State.Topics[0]
	offsets.Name, offsets.Internal = "__consumer_offsets", true
	offsets.Settings = map[string]string{"cleanup.policy": "compact"} // or a finding names it first
	f.State.Topics = append(f.State.Topics[:0:0], offsets, f.State.Topics[0])
	s := consoletest.Serve(t, f, nil)
	for _, path := range []string{"/topics", "/broker?id=1", "/search?q=r"} {
		before, _, found := strings.Cut(s.Page(path), "name=__consumer_offsets")
		assert.True(t, found, path)
		assert.Contains(t, before, "name=orders", path)
	}
}
