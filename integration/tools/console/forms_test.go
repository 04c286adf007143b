package console

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func (b *tab) value(selector string) string {
	b.t.Helper()
	b.runOnElement(selector, "window.foundValue = e.value")
	return eval[string](b, "window.foundValue")
}

// goBack presses the browser's Back button.
func (b *tab) goBack() {
	b.t.Helper()
	entry := eval[int](b, "history.back(), navigation.currentEntry.index")
	b.waitFor(fmt.Sprint("navigation.currentEntry.index < ", entry))
}

func TestADoubleClickOnASlowLinkWritesOneRecord(t *testing.T) {
	c := sharedCluster(t)
	_, admin := connect(t, c)
	_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "clicked")
	require.NoError(t, err)
	c.WaitWhole(t, "clicked", 1, 1)
	console, err := url.Parse(startDirectConsole(t, "--bootstrap-server", c.Bootstrap()).URL)
	require.NoError(t, err)
	// The link withholds the first confirmation's response until the browser gives it up. /withheld
	// responds from then on.
	var confirmations atomic.Int32
	withheld := make(chan struct{})
	paths := http.NewServeMux()
	paths.HandleFunc("/withheld", func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-withheld:
		case <-r.Context().Done():
		}
	})
	paths.Handle("/", &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = console.Scheme, console.Host },
		ModifyResponse: func(resp *http.Response) error {
			if resp.StatusCode == http.StatusSeeOther && confirmations.Add(1) == 1 {
				close(withheld)
				<-resp.Request.Context().Done()
			}
			return nil
		},
	})
	link := httptest.NewServer(paths)
	t.Cleanup(link.Close)
	b := newTab(t)
	b.open(link.URL + "/do/produce?topic=clicked")
	b.fill(byTestID("field-value"), "once")
	b.clickAndAwaitPage(byTestID("preview-button"))
	b.runOnElement(byTestID("do"), `e.click(); fetch("/withheld").then(() => e.click())`)
	assert.Contains(t, b.text(byTestID("scanned")), "1 record")
	assert.EqualValues(t, 2, confirmations.Load())
}

func TestFormsKeepTheirEntriesInTheBrowsersHistory(t *testing.T) {
	b, p := newTab(t), startConsole(t, sharedCluster(t))
	b.open(p.URL + "/do/create-topic")
	b.fill(byTestID("field-topic"), "kept")
	b.fill(byTestID("field-partitions"), "three")
	b.clickAndAwaitPage(byTestID("preview-button"))
	b.waitText(byTestID("fault"), "is not a number of partitions")
	b.fill(byTestID("field-partitions"), "3 ")
	b.clickAndAwaitPage(byTestID("preview-button"))
	b.waitText(byTestID("preview"), "would create kept")
	b.goBack()
	assert.Equal(t, "kept3 ", b.value(byTestID("field-topic"))+b.value(byTestID("field-partitions")))
	b.clickAndAwaitPage(byTestID("preview-button"))
	p.kill()
	p.start(t)
	b.clickAndAwaitPage(byTestID("do"))
	b.waitText(byTestID("fault"), "before the console restarted")
	b.screenshot("form-after-restart")
	assert.Equal(t, "kept", b.value(byTestID("field-topic")))

	b.open(p.URL + "/do/broker-config?broker=1")
	b.fill(byTestID("field-value"), testPassword)
	b.fill(byTestID("field-setting"), "listener.name.plaintext.ssl.key.password")
	b.clickAndAwaitPage(byTestID("preview-button"))
	b.waitText(byTestID("warnings"), "was not kept")
	b.goBack()
	assert.NotContains(t, eval[string](b, "JSON.stringify(history.state)"), testPassword)
	assert.Contains(t, b.value(byTestID("field-setting")), "ssl.key.password")
}

func TestAPlanIsCancelledAfterItsTopicWasDeletedAndTheConsoleRestarted(t *testing.T) {
	c := sharedCluster(t)
	_, a := filledTopic(t, c, "doomed", 1)
	b, other, p := newTab(t), newTab(t), startConsole(t, c)
	previewPlan(b, p.URL, "rf", "factor", "2", "topics", "doomed")
	b.fill(byTestID("field-throttle"), slowRate)
	b.clickAndAwaitPage(byTestID("do"))
	b.waitText("main table", "copying")
	assert.Contains(t, strings.Join(throttlesOf(t, a, "doomed"), " "), "follower.replication.throttled.replicas=")
	other.open(p.URL + "/do/delete-topic?topic=doomed")
	other.clickAndAwaitPage(byTestID("preview-button"))
	assert.Regexp(t, `(?s)is being reassigned.*Plan 1 has not finished`, other.text(byTestID("warnings")))
	other.fill(byTestID("typed"), "doomed")
	other.clickAndAwaitPage(byTestID("do"))
	other.waitText("#topic-doomed", "marked for deletion")

	p.kill()
	p.start(t)
	b.clickAndAwaitPage(byTestID("cancel-plan"))
	b.waitText(byTestID("fault"), "before the console restarted")
	b.waitFor(`document.body.dataset.live === "ready" && document.getElementById("lost").hidden`)
	b.clickAndAwaitPage(byTestID("cancel-plan"))
	b.waitText(byTestID("verdict"), "Cancelled: 0 of 3 partitions reassigned. No throttle of this plan remains.")
	names, err := a.TopicNames(context.Background())
	require.NoError(t, err)
	assert.NotContains(t, names, "doomed")

	other.open(p.URL + "/topics/deleted")
	other.waitText("main table", "doomed")
	runTool(t, c, 0, "topic", "undelete", "doomed", "--yes")
	c.WaitWhole(t, "doomed", 3, 1)
	assert.Empty(t, throttlesOf(t, a, "doomed"), "the undelete brings no throttle back")
}
