package plans

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/runner"
	"barnabas/tools/plan"
)

// servePlanner serves a console whose plans are stored in dir, and make no progress.
func servePlanner(t *testing.T, dir string) *consoletest.Served {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Console.Cluster = drainable{s.Fake, make(chan []int32, 1)}
	s.Console.Data.Path = dir
	resumePlans(s.Console)
	return s
}

func previewOfFactor(s *consoletest.Served) consoletest.Form {
	return s.FormOf(s.Page("/moves/new?goal=rf")).Next("factor", "3", "topics", "orders")
}

func planOne(t *testing.T, s *consoletest.Served) *runner.Plan {
	p, _, err := planRegistryOf(s.Console).get(1)
	require.NoError(t, err)
	return p
}

func TestADoubleClickStartsOnePlan(t *testing.T) {
	s := servePlanner(t, t.TempDir())
	preview := previewOfFactor(s)
	for range 2 {
		assert.Equal(t, "/moves/plan?id=1", preview.Submit("step", "do").Header.Get("Location"))
	}
	assert.Len(t, planRegistryOf(s.Console).all(), 1)
	assert.Contains(t, s.Post("/do/delete-topic", url.Values{"topic": {"orders"}}).Body, "Plan 1 has not finished reassigning it")
}

func TestAPreviewKeepsItsEntries(t *testing.T) {
	s, restarted := servePlanner(t, t.TempDir()), servePlanner(t, t.TempDir())
	entries := func(f consoletest.Form) []string {
		return []string{f.Entries.Get("throttle"), f.Entries.Get("batch"), f.Entries.Get("replicas-orders-1")}
	}
	refused := previewOfFactor(s).Next("throttle", "fast", "batch", "7", "replicas-orders-1", "3,2", "step", "do")
	assert.Equal(t, []string{"fast", "7", "3,2"}, entries(refused))
	for name, first := range map[string]consoletest.Form{"back": refused.Next("edit", "1"), "restart": refused.To(restarted).Next("step", "do")} {
		assert.Equal(t, "/do/plan", first.Action, name)
		assert.Equal(t, "3 orders", first.Entries.Get("factor")+" "+first.Entries.Get("topics"), name)
		assert.Equal(t, []string{"fast", "7", "3,2"}, entries(first.Next()), name)
	}
	first := refused.Next("throttle", "5", "step", "preview").Next("edit", "1")
	assert.Equal(t, []string{"5", "7", "3,2"}, entries(first.Next()))
	other := entries(first.Next("factor", "1"))
	assert.Equal(t, []string{"5", "7"}, other[:2])
	assert.Len(t, other[2], 1, "the edit was one of another goal")
	assert.Empty(t, planRegistryOf(restarted.Console).all())
}

func TestThePagerOfAPreviewKeepsItsEntries(t *testing.T) {
	s := servePlanner(t, t.TempDir())
	w, targets := smallWorld(), plan.Assignment{}
	w.Partitions = nil
	for id := range int32(core.RowsPerPage + 1) {
		at := plan.Partition{Topic: "orders", ID: id}
		w.Partitions = append(w.Partitions, plan.Placed{Partition: at, Replicas: []int32{1, 2}})
		targets[at] = []int32{2, 3}
	}
	id := planRegistryOf(s.Console).keep(draft{world: w, solved: targets, targets: targets, rate: defaultRate, batch: defaultBatch})
	// button returns the name and value that a button of the pager submits with the form.
	button := func(page, label string) []string {
		found := regexp.MustCompile(`(?s)action="/do/run-plan".*<button name="(\w+)" value="(\d+)"[^>]*>[^<]*` + label + `.*</form>`).
			FindStringSubmatch(s.Page("/moves/preview?draft=" + id + "&page=" + page))
		require.NotNil(t, found, "the form has no button %s", label)
		return found[1:]
	}
	next, previous := button("1", "Next"), button("2", "Previous")
	entries := func(f consoletest.Form) []string {
		e := f.Entries
		return []string{e.Get("page"), e.Get("throttle"), e.Get("batch"), e.Get("replicas-orders-0"), e.Get("replicas-orders-100")}
	}
	first := s.FormOf(s.Page("/moves/preview?page=1&draft=" + id))
	assert.Equal(t, id, first.Next(next...).Entries.Get("draft"), "paging alone evicts no other draft")
	assert.Equal(t, "7", first.Next(append(next, "batch", "7")...).Entries.Get("batch"))
	assert.Equal(t, "5", first.Next(append(next, "throttle", "5")...).Entries.Get("throttle"))

	refused := first.Next(append(next, "throttle", "5", "batch", "7", "replicas-orders-0", "3,x")...)
	assert.Equal(t, []string{"1", "5", "7", "3,x", ""}, entries(refused), "an invalid entry stays on its page")
	second := refused.Next(append(next, "replicas-orders-0", "3,1")...)
	assert.Equal(t, []string{"2", "5", "7", "3,1", "2,3"}, entries(second))
	assert.Equal(t, []string{"1", "5", "7", "3,1", "1,3"}, entries(second.Next(append(previous, "replicas-orders-100", "1,3")...)))
	assert.Empty(t, planRegistryOf(s.Console).all(), "the pager starts no plan")

	const notice = `data-testid="unstarted"`
	assert.Contains(t, s.Page(first.Submit("step", "do", "replicas-orders-0", "1,3").Header.Get("Location")), notice)
	assert.NotContains(t, s.Page(first.Submit("step", "preview", "replicas-orders-0", "1,3").Header.Get("Location")), notice)
}

// threePages is a cluster whose partitions fill more than two pages of a preview.
type threePages struct {
	*consoletest.Fake
	last []int32 // the replicas of orders-200
}

func (c threePages) World(context.Context) (*cluster.World, error) {
	w := smallWorld()
	w.Partitions = nil
	for id := range int32(2*core.RowsPerPage + 1) {
		w.Partitions = append(w.Partitions, plan.Placed{Partition: plan.Partition{Topic: "orders", ID: id}, Replicas: []int32{1, 2}})
	}
	w.Partitions[2*core.RowsPerPage].Replicas = c.last
	return w, nil
}

func serveThreePages(t *testing.T) *consoletest.Served {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Console.Cluster = threePages{s.Fake, []int32{1, 2}}
	return s
}

func TestBackAfterAnInvalidEntryKeepsTheEditsOfAllPages(t *testing.T) {
	s := serveThreePages(t)
	entries := func(f consoletest.Form) (list []string) {
		for _, id := range []string{"0", "100", "101", "200"} {
			require.Len(t, f.Entries["replicas-orders-"+id], 1, "partition %s", id)
			list = append(list, f.Entries.Get("replicas-orders-"+id))
		}
		return list
	}
	second := previewOfFactor(s).Next("replicas-orders-0", "3,1", "to_page", "3").Next("replicas-orders-200", "3,2", "to_page", "2")
	for _, invalid := range []string{"3,x", "3,9", ""} {
		refused := second.Next("replicas-orders-100", invalid, "replicas-orders-101", "2,1", "step", "preview")
		again := refused.Next("edit", "1").Next()
		assert.Equal(t, []string{"3,1", invalid, "2,1", "3,2"}, entries(again))
		assert.Equal(t, "2", again.Entries.Get("page"), "the page of the invalid entry")

		corrected := again.Next("replicas-orders-100", "1,3", "to_page", "1")
		assert.Equal(t, "1", corrected.Entries.Get("page"))
		assert.Equal(t, []string{"3,1", "1,3", "2,1", "3,2"}, entries(corrected))
	}

	again := second.Next("replicas-orders-100", "x", "replicas-orders-101", "2,1", "throttle", "fast", "edit", "1").Next()
	again = again.Next("throttle", "5", "step", "preview")
	assert.Equal(t, []string{"3,1", "x", "2,1", "3,2"}, entries(again))
	assert.Equal(t, "2", again.Entries.Get("page"), "the second of two invalid entries")
}

func TestATurnedPageOfAPreviewOpensAtItsPartitions(t *testing.T) {
	s := serveThreePages(t)
	preview := previewOfFactor(s)
	for _, batch := range []string{preview.Entries.Get("batch"), "7"} {
		address, fragment, _ := strings.Cut(preview.Submit("batch", batch, "to_page", "2").Header.Get("Location"), "#")
		assert.Contains(t, s.Page(address), `<h2 id="`+fragment+`">Partitions</h2>`)
	}
	updated := preview.Submit("step", "preview").Header.Get("Location")
	assert.NotContains(t, preview.Action+updated, "#", "errors and new figures are at the top")
}

func TestAnInvalidEntryHasARowThoughTheGoalNoLongerMovesItsPartition(t *testing.T) {
	s := serveThreePages(t)
	preview := s.FormOf(s.Page("/moves/new?goal=drain")).Next("brokers", "1")
	first := preview.Next("to_page", "3").Next("replicas-orders-200", "x", "edit", "1")
	s.Console.Cluster = threePages{s.Fake, []int32{2, 3}}
	assert.Regexp(t, `<input class="mono" name="replicas-orders-200" value="x"`, first.Submit().Body)
}

func TestAPlanIsControlledFromAPageOfBeforeTheRestart(t *testing.T) {
	dir := t.TempDir()
	s := servePlanner(t, dir)
	controls := previewOfFactor(s).Next("step", "do")
	s.Console.Stop()
	restarted := servePlanner(t, dir)
	a := controls.To(restarted).Submit("throttle", "12", "step", "pause")
	assert.Equal(t, http.StatusForbidden, a.Code)
	assert.Contains(t, a.Body, `data-url="/moves/plan?id=1"`)
	assert.Equal(t, runner.Running, planOne(t, restarted).State)

	controls = restarted.FormOf(a.Body).Next("step", "pause")
	assert.Equal(t, runner.Paused, planOne(t, restarted).State)
	assert.EqualValues(t, 12e6, planOne(t, restarted).Rate, "the throttle that was entered is not ignored")

	controls = controls.Next("throttle", "fast", "step", "resume")
	assert.Equal(t, "fast", controls.Entries.Get("throttle"))
	assert.Equal(t, runner.Paused, planOne(t, restarted).State)
	assert.Equal(t, http.StatusSeeOther, controls.Submit("step", "cancel").Code, "whatever was entered")
	assert.Equal(t, http.StatusSeeOther, controls.Submit("throttle", "", "step", "cancel").Code, "also a second time")
	assert.Equal(t, runner.Cancelling, planOne(t, restarted).State)
}
