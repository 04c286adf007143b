package mirror_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/mirror"
	"barnabas/config/secret"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestTheErrorCodesOfCommands(t *testing.T) {
	assert.Equal(t, kerr.ResourceNotFound.Code, newFakeCluster(t).do(pause).Code)
	c := following(t)
	assert.Equal(t, `mirror dr has no topic "users"`, c.do(only(failOverAll, "users")).Message)
	for failure, want := range map[error]*kerr.Error{
		errLost:             kerr.RequestTimedOut,
		zkstate.ErrTooLarge: kerr.InvalidRequest,
		zkstate.ErrNoAuth:   kerr.InvalidRequest,
	} {
		c.writeErr = map[string]error{mirrorstate.Path("dr"): failure}
		assert.Equal(t, want.Code, c.do(pause).Code, failure)
	}
	c.writeErr = nil
	c.multis = 0
	c.must(resume)
	assert.Zero(t, c.multis, "it was not paused")
}

func TestCreateFailsIfAParentZnodeCannotBeCreated(t *testing.T) {
	c := newFakeCluster(t)
	create := mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()}
	c.writeErr = map[string]error{mirrorstate.PromotedRoot: errLost}
	assert.Equal(t, kerr.RequestTimedOut.Code, c.do(create).Code)
	c.writeErr = nil
	c.must(create)
}

func TestAnOutageRefusesACreateButNotAnUpdate(t *testing.T) {
	probe := func(response mirrorstate.PeerResponse) func(*fakeCluster) {
		return func(c *fakeCluster) { c.editResponse = func(r *mirrorstate.PeerResponse) { *r = response } }
	}
	for problem, c := range map[string]struct {
		prepare  func(*fakeCluster)
		isOutage bool
	}{
		"broker 2 cannot use the source: timed out":      {func(c *fakeCluster) { c.editResponse = withoutResponse }, true},
		"it has only just registered":                    {probe(mirrorstate.PeerResponse{}), true},
		"broker 2 cannot use the source: east-3 is down": {probe(mirrorstate.PeerResponse{SourceCluster: "east", Error: "east-3 is down"}), true},
		"cannot read the source's group offsets":         {func(c *fakeCluster) { c.source.groupsErr = errLost }, true},
		"brokers [3] are down":                           {func(c *fakeCluster) { c.down = []int32{3} }, true},
		"broker 2 cannot use the source: no secret":      {probe(mirrorstate.PeerResponse{Error: "no secret"}), false},
		"broker 2 finds cluster north":                   {probe(mirrorstate.PeerResponse{SourceCluster: "north"}), false},
		"cannot read the source's topic configs":         {func(c *fakeCluster) { c.source.configsErr = errLost }, false},
		"a mirror needs topic ids":                       {func(c *fakeCluster) { c.reconfigure(func(cfg *mirror.CoordinatorConfig) { cfg.TopicIDs = false }) }, false},
	} {
		cluster := newFakeCluster(t)
		c.prepare(cluster)
		assert.Contains(t, cluster.do(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()}).Message, problem)

		cluster = following(t)
		c.prepare(cluster)
		r := cluster.do(mirrorstate.Command{Verb: mirrorstate.Update, Definition: definitionOfAll()})
		assert.Equal(t, c.isOutage, r.Code == 0, problem)
		assert.Contains(t, fmt.Sprint(r.Warnings, r.Problems), problem)
		assert.Equal(t, problem == "broker 2 cannot use the source: no secret", r.SourceUnusable, problem)
	}
}

func TestAnUpdateListsTopicsGroupsAndConflicts(t *testing.T) {
	c := followingBoth(t)
	c.must(only(failOverAll, "users"))
	c.source.change("users", func(t *mirror.SourceTopic) { t.Unreadable = true })
	c.source.add("new")
	c.source.add("taken")
	c.addTopic("taken", 0)
	c.source.offsets["billing"] = 1
	c.source.groups = []mirror.SourceGroup{groupAt("elsewhere", "not mirrored", 0, 1)}
	r := c.update(func(*mirrorstate.Definition) {})
	assert.Equal(t, []mirrorstate.TopicResult{
		{TopicStatus: mirrorstate.TopicStatus{Topic: "new"}, PartitionCount: 1},
		{TopicStatus: mirrorstate.TopicStatus{Topic: "orders", State: mirrorstate.Following}, PartitionCount: 2},
		{TopicStatus: mirrorstate.TopicStatus{Topic: "users", State: mirrorstate.Promoted}, PartitionCount: 1},
	}, r.Topics)
	assert.Equal(t, []string{"billing"}, r.Groups)
	assert.Len(t, r.Conflicts, 1)
	require.Len(t, r.Warnings, 1)
	assert.Contains(t, r.Warnings[0], "topic users was promoted or failed over, so only another mirror can copy it again")

	assert.Empty(t, c.update(func(d *mirrorstate.Definition) { d.Topics.Exclude = []string{"users"} }).Warnings)
	assert.Equal(t, []string{"1 topic was promoted or failed over, and this mirror does not copy it again"}, c.must(resume).Warnings)
}

func TestTheRestorePointOfAMirrorCannotBeChanged(t *testing.T) {
	c := restoring(t)
	d := definitionOfBackup()
	c.source.configs.Values["min.insync.replicas"] = "2"
	assert.Empty(t, c.must(mirrorstate.Command{Verb: mirrorstate.Update, Definition: d}).Warnings)
	d.Source.Backup.Point = "later"
	assert.Contains(t, c.do(mirrorstate.Command{Verb: mirrorstate.Update, Definition: d}).Message, "cannot be changed")
}

func TestAMirrorIsDeletedOnlyAfterItHasReleasedItsTopics(t *testing.T) {
	c := following(t)
	deleteMirror := mirrorstate.Command{Verb: mirrorstate.Delete}
	c.must(failOverAll)
	c.must(dryRun(deleteMirror))
	c.writeErr = map[string]error{mirrorstate.PromotedPath("orders"): errLost}
	assert.NotZero(t, c.do(deleteMirror).Code)
	assert.Equal(t, []string{"dr"}, c.children(mirrorstate.Root))
	c.writeErr = nil
	c.must(deleteMirror)
	assert.Empty(t, c.children(mirrorstate.Root))
	assert.Empty(t, c.topic("orders").Mirror)
}

func TestTheWarningsOfADefinition(t *testing.T) {
	setRack := func(c *fakeCluster, id int32) {
		b, err := zkstate.DecodeBroker(id, c.znodes[zkstate.BrokerIDPath(id)].Data)
		require.NoError(t, err)
		b.Rack = new("a")
		c.put(zkstate.BrokerIDPath(id), b.Encode())
	}
	typed := func(kind string, g mirror.SourceGroup) []mirror.SourceGroup {
		g.Type = kind
		return []mirror.SourceGroup{g}
	}
	for name, c := range map[string]struct {
		prepare func(*fakeCluster, *mirrorstate.Definition)
		want    string // "" for no warning
	}{
		"none":     {func(*fakeCluster, *mirrorstate.Definition) {}, ""},
		"no group": {func(c *fakeCluster, _ *mirrorstate.Definition) { clear(c.source.offsets) }, "no selected group has offsets yet"},
		"one rack": {func(c *fakeCluster, _ *mirrorstate.Definition) { setRack(c, 1) }, "broker.rack is missing on only some brokers: [2]"},
		"racks":    {func(c *fakeCluster, _ *mirrorstate.Definition) { setRack(c, 1); setRack(c, 2) }, ""},
		"five typos": {func(_ *fakeCluster, d *mirrorstate.Definition) { d.Groups.Include = strings.Fields("bill.* a b c d e") },
			"match no group that the source lists: a, b, c, d, e]"},
		"six typos": {func(_ *fakeCluster, d *mirrorstate.Definition) {
			d.Groups.Include = strings.Fields("bill.* a b c d e f")
		},
			"a, b, c, d, e, and 1 more]"},
		"streams": {func(c *fakeCluster, _ *mirrorstate.Definition) {
			c.source.groups = typed("streams", mirror.SourceGroup{GroupOffsets: mirrorstate.GroupOffsets{Group: "app"}})
		},
			"need group.protocol=classic here: app"},
		"streams elsewhere": {func(c *fakeCluster, _ *mirrorstate.Definition) {
			c.source.groups = typed("streams", groupAt("app", "other", 0, 1))
		}, ""},
		"a served protocol": {func(c *fakeCluster, _ *mirrorstate.Definition) {
			c.source.groups = typed("consumer", groupAt("app", "orders", 0, 1))
			c.reconfigure(func(cfg *mirror.CoordinatorConfig) { cfg.ConsumerProtocol = true })
		}, ""},
		"a name with two underscores": {func(c *fakeCluster, _ *mirrorstate.Definition) { c.source.add("__connect") }, "exact names: __connect"},
	} {
		cluster, d := newFakeCluster(t), definitionOfAll()
		cluster.source.offsets["billing"] = 1
		c.prepare(cluster, d)
		warnings := cluster.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d}).Warnings
		assert.Equal(t, c.want == "", len(warnings) == 0, "%s: %v", name, warnings)
		assert.Contains(t, fmt.Sprint(warnings), c.want, name)
	}
}

func TestASecretIsStoredEncryptedAndACreateWithItCanBeRepeated(t *testing.T) {
	c, d := newFakeCluster(t), definitionOfAll()
	d.Source.Properties = map[string]string{"security.protocol": "SSL", "ssl.key.password": "swordfish"}
	create := mirrorstate.Command{Verb: mirrorstate.Create, Definition: d}
	assert.Contains(t, c.do(create).Message, "password.encoder.secret is not set")

	c.reconfigure(func(cfg *mirror.CoordinatorConfig) {
		cfg.Secrets.Current = &secret.Encoder{Secret: "of the brokers", Cipher: "AES/CBC/PKCS5Padding", KeyBits: 128, Iterations: 1024}
	})
	c.must(create)
	assert.NotContains(t, string(c.znodes[mirrorstate.Path("dr")].Data), "swordfish")
	c.must(create)
}

func TestAnUpdateMakesTheNextSyncReadEverything(t *testing.T) {
	c := standby(t)
	c.source.configs.Values["retention.ms"] = "1000"
	c.source.users = nil
	require.Zero(t, c.coordinator.Do(mirrorstate.Command{Verb: mirrorstate.Update, Name: "dr", Definition: definitionOfAll()}).Code)
	c.coordinator.Sync()
	assert.Equal(t, "1000", c.configs("orders")["retention.ms"])
	assert.Equal(t, []string{lacksWrite}, textsOf(c.coordinator.LastSync().Missing))
}

func TestAnUpdateChecksNothingOfATopicThatTheSourceHasReplaced(t *testing.T) {
	c := following(t)
	c.source.change("orders", func(t *mirror.SourceTopic) { t.ID = "another"; t.Unreadable = true })
	c.update(func(*mirrorstate.Definition) {})
}

func TestNoTopicIsSaidToBeHiddenIfOneWasRefused(t *testing.T) {
	for name, c := range map[string]struct {
		prepare    func(*fakeCluster)
		wantHidden bool
	}{
		"a conflict":             {func(c *fakeCluster) { c.source.add("users"); c.addTopic("users", 0) }, false},
		"an error of a topic":    {func(c *fakeCluster) { c.source.topics["users"] = mirror.SourceTopic{Err: errLost} }, false},
		"an error of the mirror": {func(c *fakeCluster) { c.editResponse = func(r *mirrorstate.PeerResponse) { r.SourceCluster = "north" } }, true},
	} {
		cluster := newFakeCluster(t)
		clear(cluster.source.topics)
		cluster.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()})
		c.prepare(cluster)
		r := cluster.do(mirrorstate.Command{Verb: mirrorstate.Update, Definition: definitionOfAll()})
		assert.Equal(t, c.wantHidden, strings.Contains(fmt.Sprint(r.Warnings), "no topic is selected yet"), name)
	}
}

func TestOnlyATopicThatIsTakenOverHasADivergence(t *testing.T) {
	c, _ := failingBack(t, 9, func(o *mirrorstate.Origin) { o.Offsets = &[]int64{80} })
	c.source.add("users")
	c.source.origins["users"] = mirrorstate.Origin{State: mirrorstate.Promoted, Offsets: &[]int64{5}}
	r := c.update(func(d *mirrorstate.Definition) { d.Failback = true })
	assert.Equal(t, []int64{80}, r.Topics[0].DivergesAt)
	assert.Nil(t, r.Topics[1].DivergesAt)
}
