package site

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/zkstate/admin"
)

// slowProducer holds each record until it is released, or its request is cancelled.
type slowProducer struct {
	*consoletest.Fake
	began, release chan struct{}
}

func (p slowProducer) Produce(ctx context.Context, r *kgo.Record) error {
	p.began <- struct{}{}
	select {
	case <-p.release:
		return p.Fake.Produce(ctx, r)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestADoubleClickWritesOneRecord(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	slow := slowProducer{s.Fake, make(chan struct{}, 3), make(chan struct{})}
	s.Console.Cluster = slow
	form := s.FormOf(s.Page("/do/produce?topic=orders"))
	preview := form.Next("value", "once")

	first, drop := context.WithCancel(t.Context())
	go func() {
		<-slow.began
		drop() // as the browser does at the second click
	}()
	r, err := http.NewRequestWithContext(first, http.MethodPost, s.Server.URL+preview.Action, strings.NewReader(preview.Entries.Encode()))
	require.NoError(t, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	_, err = http.DefaultTransport.RoundTrip(r) //nolint:bodyclose // it fails
	require.ErrorIs(t, err, context.Canceled)
	go func() {
		assert.Eventually(t, func() bool { return len(s.Console.RequestSlots) == 2 }, time.Minute, time.Millisecond, "the second request waits")
		close(slow.release)
	}()
	assert.Equal(t, "/topic/messages?name=orders", preview.Submit().Header.Get("Location"))
	assert.Equal(t, "/topic/messages?name=orders", preview.Submit().Header.Get("Location"))
	assert.Len(t, s.Fake.Calls(), 1)

	form.Next("value", "once").Submit()
	assert.Len(t, s.Fake.Calls(), 2, "a new preview is a new request")
}

func TestARepeatedSubmissionGetsTheFirstResult(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	preview := s.FormOf(s.Page("/do/create-topic")).Next("topic", "fresh")
	s.Fake.RefuseWith = errors.New("no controller")
	assert.Contains(t, preview.Submit().Body, "no controller")
	s.Fake.RefuseWith = nil
	assert.Equal(t, "/topic?name=fresh", preview.Submit().Header.Get("Location"), "the first one had attempted nothing")
	s.Fake.RefuseWith = errors.New("already exists")
	assert.Equal(t, "/topic?name=fresh", preview.Submit().Header.Get("Location"))

	preview = s.FormOf(s.Page("/do/produce?topic=orders")).Next("value", "v")
	s.Fake.RefuseWith = context.DeadlineExceeded
	assert.Contains(t, preview.Submit().Body, cluster.UnknownOutcome)
	s.Fake.RefuseWith = nil
	assert.Contains(t, preview.Submit().Body, cluster.UnknownOutcome)
	assert.Equal(t, []string{"create fresh -1 -1 []"}, s.Fake.Calls())
}

// Every field of every action gets an entry, so a new action or field is checked too.
func TestEveryFormKeepsItsEntries(t *testing.T) {
	s, restarted := consoletest.Serve(t, consoletest.NewFake(), nil), consoletest.Serve(t, consoletest.NewFake(), nil)
	down := consoletest.Serve(t, consoletest.NewFake(), nil)
	for _, a := range allActions() {
		form := s.FormOf(s.Page(a.Path + "?topic=orders&group=billing&setting=retention.ms"))
		for name := range form.Entries {
			if !slices.Contains([]string{"token", "step"}, name) {
				form.Entries.Set(name, "typed <"+name+">")
			}
		}
		form.Entries.Set("topic", "missing")
		downForm := form.To(down)
		down.Fake.Set(nil, errors.New("down"))
		for cause, got := range map[string]consoletest.Form{"back": form.Next("edit", "1"), "restart": form.To(restarted).Next("step", "do"), "outage": downForm.Next()} {
			for name := range form.Entries {
				if name != "token" && (name != "topic" || got.Entries.Has(name)) {
					assert.Equal(t, form.Entries[name], got.Entries[name], "%s of %s after %s", name, a.Path, cause)
				}
			}
		}
	}
	assert.Empty(t, restarted.Fake.Calls())
}

func TestBackFromAPreviewHasWhatWasTyped(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	back := s.FormOf(s.Page("/do/produce?topic=orders")).Next("key", " k ", "value", "\n v").Next("edit", "1").Entries
	assert.Equal(t, []string{" k ", "\n v", ""}, []string{back.Get("key"), back.Get("value"), back.Get("partition")})
	back = s.FormOf(s.Page("/do/topic-config?topic=orders&setting=retention.ms")).Next("value", "3d").Next("edit", "1").Entries
	assert.Equal(t, "3d", back.Get("value"))
	assert.Empty(t, s.Fake.Calls())
}

func TestAFormFromBeforeARestartIsShownAgainWithoutSecrets(t *testing.T) {
	s, restarted := consoletest.Serve(t, consoletest.NewFake(), nil), consoletest.Serve(t, consoletest.NewFake(), nil)
	preview := s.FormOf(s.Page("/do/set-user")).Next("user", "alice").To(restarted)
	a := preview.Submit("secret", "hunter2", "repeated", "hunter2")
	assert.Equal(t, http.StatusForbidden, a.Code)
	assert.Contains(t, a.Body, "before the console restarted")
	assert.NotContains(t, a.Body, "hunter2")
	assert.Empty(t, restarted.Fake.Calls())
	restarted.FormOf(a.Body).Next().Submit("secret", " p ", "repeated", " p ")
	assert.Equal(t, []string{"alter user alice set [SCRAM-SHA-512/4096= p ] remove []"}, restarted.Fake.Calls())

	config := s.FormOf(s.Page("/do/broker-config?broker=1")).To(restarted)
	assert.NotContains(t, config.Submit("setting", "ssl.key.password", "value", "hunter2").Body, "hunter2")
	crossSite := restarted.Do(http.MethodPost, preview.Action, preview.Entries, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") })
	assert.NotContains(t, crossSite.Body, "<form", "another site gets no form")
}

func TestNoFormIgnoresAnEntry(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	const reset, acl = "/do/reset-offsets?group=billing", "/do/add-acl?principal=User:a&operations=Alter&resource=Cluster"
	for _, c := range [][]string{
		{reset, "to-earliest takes no value", "value", "2026-01-31T09:00"},
		{reset, "takes no list of offsets", "given", "orders,0,1"},
		{reset + "&way=from-file&given=orders,0,1", "clear the topics", "topics", "orders"},
		{"/do/topic-config?topic=orders&setting=retention.ms&take=on", "both a new value and the removal", "value", "1d"},
		{acl, "the cluster takes no resource name", "name", "orders"},
		{acl, "and no prefix", "pattern", "prefixed"},
	} {
		a := s.FormOf(s.Page(c[0])).Submit(c[2:]...)
		assert.Equal(t, http.StatusUnprocessableEntity, a.Code, c)
		assert.Contains(t, a.Body, c[1])
		assert.Equal(t, c[3], s.FormOf(a.Body).Entries.Get(c[2]))
	}
	removal := s.FormOf(s.Page("/do/topic-config?topic=orders&setting=retention.ms")).Submit("take", "on")
	assert.Contains(t, removal.Body, "--delete-config retention.ms", "the current value is no entry")
}

func TestASearchOrPeriodThatIsRefusedKeepsItsEntries(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	a := s.Get("/topic/messages?name=orders&text=needle&time=noon&most=7")
	assert.Equal(t, http.StatusBadRequest, a.Code)
	assert.Regexp(t, `(?s)value="needle".*value="noon".*value="7".*data-testid="fault"`, a.Body)
	assert.NotContains(t, a.Body, "No matching records")
	assert.Regexp(t, `(?s)value="2026-01-02T00:00".*value="2026-01-01T00:00".*must end after it starts`,
		s.Page("/topic?name=orders&from=2026-01-02T00:00&to=2026-01-01T00:00"))
}

func TestNoOffsetOrRecordGoesToATopicThatWasCreatedAgain(t *testing.T) {
	for _, address := range []string{"/do/reset-offsets?group=billing&way=shift-by&value=-4", "/do/produce?topic=orders&value=v"} {
		s := consoletest.Serve(t, consoletest.NewFake(), nil)
		preview := s.FormOf(s.Page(address)).Next()
		again := consoletest.ThreeBrokers()
		again.Topics[0].ID = "another"
		s.Fake.Set(again, nil)
		s.Console.Invalidate()
		a := preview.Submit()
		assert.Contains(t, a.Body, "deleted and created again", address)
		assert.Empty(t, s.Fake.Calls())
		assert.Equal(t, http.StatusSeeOther, s.FormOf(a.Body).Submit().Code)
	}
}

// quotaKeeper records the entities of quotas.
type quotaKeeper struct{ *consoletest.Fake }

func (quotaKeeper) QuotasOf(context.Context, admin.QuotaEntity) (map[string]float64, error) {
	return nil, nil
}

func (k quotaKeeper) AlterQuotas(_ context.Context, entity admin.QuotaEntity, _ []admin.QuotaOp, validateOnly bool) error {
	if validateOnly {
		return nil
	}
	return k.RecordCall("quota %q", *entity[0].Name)
}

func TestBlanksAroundAnEntryCountOnlyInANameThatExists(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Console.Cluster = quotaKeeper{s.Fake}
	s.Fake.UserList = []admin.ScramDescription{{User: "bob ", Credentials: []admin.ScramInfo{{Mechanism: admin.ScramSHA512, Iterations: 4096}}}}
	password := []string{"secret", "p", "repeated", "p"}
	s.FormOf(s.Page("/do/set-user")).Next("user", "bob ").Submit(password...)
	s.FormOf(s.Page("/do/set-user?existing=1&user=bob+")).Next().Submit(password...)
	s.FormOf(s.Page("/do/delete-user?user=bob+&mechanism=SCRAM-SHA-512")).Next().Submit("typed", "bob")
	s.FormOf(s.Page("/do/quota")).Next("user", "bob ", "producer_byte_rate", "1MB ").Submit()
	s.FormOf(s.Page("/do/quota?existing=1&user=bob+")).Next("producer_byte_rate", "1MB").Submit()
	s.FormOf(s.Page("/do/create-topic")).Next("topic", " fresh", "partitions", "3 ", "factor", " 2").Submit()
	s.FormOf(s.Page("/do/add-partitions?topic=orders")).Next("count", "4 ").Submit()
	assert.Equal(t, []string{
		"alter user bob set [SCRAM-SHA-512/4096=p] remove []", "alter user bob  set [SCRAM-SHA-512/4096=p] remove []", "alter user bob  set [] remove [SCRAM-SHA-512]",
		`quota "bob"`, `quota "bob "`, "create fresh 3 2 []", "enlarge [{orders 4 []}]",
	}, s.Fake.Calls())
	access := s.Page("/access")
	assert.Contains(t, access, "&#34;bob &#34;")
	assert.Contains(t, access, "/do/set-user?existing=1&amp;")
}

func TestAPrincipalOfAMisspeltTypeIsWarnedOf(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	assert.Contains(t, s.FormOf(s.Page("/do/add-acl")).Submit("principal", "user:bob", "name", "orders", "operations", "Read").Body, "is written User, not user")
}

func TestATopicThatIsReassignedOrMarkedForDeletionIsNotJustInSync(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	state := consoletest.ThreeBrokers()
	state.Moves = cluster.Moves{{Topic: "orders"}: {Replicas: []int32{1, 2, 3}, Adding: []int32{3}}}
	state.Deletions = &extension.Deletions{Pending: []extension.PendingDeletion{{Topic: "orders", Reassigning: true}}}
	s.Fake.Set(state, nil)
	list := s.Page("/topics")
	assert.Regexp(t, `id="topic-orders".*marked for deletion.*1 reassigning`, list)
	assert.NotContains(t, list, "✓ in sync")
	assert.Contains(t, s.Page("/topic?name=orders"), "Marked for deletion.")
	assert.Contains(t, s.Post("/do/delete-topic", url.Values{"topic": {"orders"}}).Body, "is being reassigned (1 partition)")
}

func TestLeadersThatAreNotPreferredLeadToTheElection(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	state := consoletest.ThreeBrokers()
	state.Topics[0].Partitions[2].Leader = 1
	s.Fake.Set(state, nil)
	for _, path := range []string{"/", "/doctor", "/topic?name=orders"} {
		assert.Regexp(t, `(?s)ends by itself.*<a href="/do/elect" data-testid="to-elect"`, s.Page(path), path)
	}
	s.Console.Guard.Local = false
	assert.NotContains(t, s.Page("/"), "/do/elect")
}

func TestAHeaderIsFoundByNameAndValue(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Fake.Put(0, 0, "k", "v").Headers = []kgo.RecordHeader{{Key: "tenant", Value: []byte("acme")}}
	for query, found := range map[string]bool{"in=header&text=tenant%3Dacme": true, "match=equals&text=tenant%3Dacme": true, "in=header&text=tenant%3Dother": false} {
		assert.Equal(t, found, strings.Contains(s.Page("/topic/messages?name=orders&"+query), `id="r-0-0"`), query)
	}
}

func TestABrokerWithReplicasIsSafeToStopOnlyForARestart(t *testing.T) {
	assert.Regexp(t, "Safe to stop for a restart: .* Drain it before you remove it", consoletest.Serve(t, consoletest.NewFake(), nil).Page("/broker?id=2"))
}
