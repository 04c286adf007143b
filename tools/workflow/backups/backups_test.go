package backups

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

func TestAPlaceGivesBrokersAbsolutePathsAndTheEndpoint(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:1")
	require.NoError(t, os.WriteFile("keys", []byte("aws.access.key.id=a\naws.secret.access.key=b\n"), 0o600))
	p, err := Open("s3://backups/east/", map[string]string{"rsm.config.storage.aws.credentials.file": "keys"})
	require.NoError(t, err)
	keys, _ := filepath.Abs("keys")
	assert.Equal(t, []string{"s3://backups/east", "east", "http://127.0.0.1:1", keys},
		[]string{p.Location, p.Properties["key.prefix"], p.Properties["storage.s3.endpoint.url"], p.Properties["storage.aws.credentials.file"]})
	assert.Equal(t, []string{"the file " + keys}, p.BrokerNeeds())

	for location, want := range map[string]string{"gs://backups": "neither s3://", "s3:/backups": "neither s3://", "s3://": "neither s3://",
		"absent": "create or mount", ".": "key.prefix in the store config contradicts"} {
		_, err := Open(location, map[string]string{"key.prefix": "other"})
		assert.ErrorContains(t, err, want)
	}
}

func TestAPlanHasOnlyWhatConcernsTheRequest(t *testing.T) {
	logs := []backupstore.Partition{{Start: 10, End: 20}}
	point := &backupstore.Point{
		Topics: []backupstore.Topic{{Name: "a.b", Partitions: logs}, {Name: "c", Partitions: logs}},
		Groups: []mirrorstate.GroupOffsets{{Group: "g", Offsets: []mirrorstate.Offset{{Topic: "a.b", Offset: 3}, {Topic: "c", Offset: 15}}}},
		ACLs:   []backupstore.ACL{{Name: "a", Permission: int8(kmsg.ACLPermissionTypeAllow)}, {Name: "c", Permission: int8(kmsg.ACLPermissionTypeDeny)}},
		Faults: []backupstore.Fault{{Subject: backupstore.OfPartition, Topic: "c"}, {Subject: backupstore.OfQuotas}},
	}
	plan := func(r Request) *Plan {
		p, err := r.Plan(&Catalog{}, point.Name(), point)
		require.NoError(t, err)
		require.NoError(t, p.Mirror.Validate())
		return p
	}
	whole := plan(Request{})
	assert.Len(t, whole.Faults, 2)
	assert.Equal(t, kmsg.ACLPermissionTypeDeny, whole.ACLs[0].Permission)
	assert.Len(t, plan(Request{NoQuotas: true}).Faults, 1)
	assert.Empty(t, plan(Request{NoGroups: true}).Groups)

	one := plan(Request{Topics: []string{"a.b"}, Suffix: "-old"})
	assert.Empty(t, one.Faults)
	assert.Empty(t, one.ACLs)
	assert.Equal(t, []string{`a\.b-old`}, one.Mirror.Topics.Include)
	assert.Equal(t, []mirrorstate.Offset{{Topic: "a.b-old", Offset: 10}}, one.Groups[0].Offsets)
	assert.NotEqual(t, whole.Mirror.Name, one.Mirror.Name)

	_, err := Request{Topics: []string{"c"}, As: "__consumer_offsets"}.Plan(&Catalog{}, point.Name(), point)
	assert.ErrorContains(t, err, "internal topic")

	matched := plan(Request{Match: regexp.MustCompile("^a.*$")})
	assert.Equal(t, []string{`a\.b`}, matched.Mirror.Topics.Include)
	assert.Empty(t, matched.ACLs)
	assert.NotEqual(t, matched.Mirror.Name, plan(Request{Match: regexp.MustCompile("^c$")}).Mirror.Name)
	_, err = Request{Match: regexp.MustCompile("^x$")}.Plan(&Catalog{}, point.Name(), point)
	assert.ErrorContains(t, err, "does not exist")
}

func TestABackupWithoutTopicsIsNotHealthy(t *testing.T) {
	now := time.Now()
	c := &Catalog{Points: []backupstore.PointName{{Time: now}}}
	assert.Empty(t, c.Findings(&backupstore.Point{Topics: []backupstore.Topic{{Name: "a"}}}, nil, time.Minute, now))
	found := c.Findings(&backupstore.Point{}, nil, time.Minute, now)
	require.Len(t, found, 1)
	assert.Contains(t, found[0].Summary, "has no topic")
}

func TestIncompletePointsDoNotMakeABackupCurrent(t *testing.T) {
	now := time.Now()
	c := &Catalog{Points: []backupstore.PointName{{Time: now.Add(-time.Hour)}, {Number: 1, Time: now, Incomplete: true}}}
	var rules []string
	for _, f := range c.Findings(&backupstore.Point{Number: 1, Faults: []backupstore.Fault{{Subject: backupstore.OfGroups}}}, nil, time.Minute, now) {
		rules = append(rules, f.Rule)
	}
	assert.Equal(t, []string{"backup_too_old", "backup_incomplete"}, rules)
}

func TestATopicIsFoundInAnyPointOrUnfinishedErasure(t *testing.T) {
	dir := t.TempDir()
	p, err := Open(dir, nil)
	require.NoError(t, err)
	p.RetryDelay = 0
	var points []backupstore.PointName
	for i, topic := range []string{"deleted", "orders"} {
		point := &backupstore.Point{Number: int64(i), Topics: []backupstore.Topic{{Name: topic}}}
		require.NoError(t, p.Put(t.Context(), point.Name().Key(), point))
		points = append(points, point.Name())
	}
	require.NoError(t, p.Put(t.Context(), backupstore.ErasuresFolder+"a", backupstore.Erasure{Topic: "interrupted"}))
	mayHave := func(topic string) bool {
		found, err := p.MayHave(t.Context(), points, topic)
		require.NoError(t, err)
		return found
	}
	assert.Equal(t, []bool{true, true, true, false}, []bool{mayHave("orders"), mayHave("deleted"), mayHave("interrupted"), mayHave("absent")})

	require.NoError(t, os.Truncate(filepath.Join(dir, points[0].Key()), 10))
	assert.True(t, mayHave("absent"), "the damaged point may have it")
}

func TestAWholeRestoreNamesTheTopicsThatWereDeletedBeforeItsPoint(t *testing.T) {
	c := &Catalog{}
	c.State.Unlisted = []backupstore.Unlisted{{Topic: "ledger", LastPoint: 1000}, {Topic: "orders", LastPoint: 2000}}
	point := &backupstore.Point{Time: 2000, Topics: []backupstore.Topic{{Name: "orders"}}}
	p, err := Request{}.Plan(c, point.Name(), point)
	require.NoError(t, err)
	assert.Contains(t, p.Notes[0], "are not restored: ledger;")

	empty := &backupstore.Point{Time: 3000}
	_, err = Request{}.Plan(c, empty.Name(), empty)
	assert.ErrorContains(t, err, "has no topic, but earlier ones have ledger, orders")
}
