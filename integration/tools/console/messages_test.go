package console

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
)

// row selects a record of partition 0, or something inside it.
func row(offset int, inside string) string { return fmt.Sprintf("#r-0-%d %s", offset, inside) }

const valueText = `[data-testid="value"] > pre`

func (b *tab) count(selector string) int {
	b.t.Helper()
	return eval[int](b, fmt.Sprintf("document.querySelectorAll(%q).length", selector))
}

// press focuses an element and types keys. Unlike click, it counts as a user's action.
func (b *tab) press(selector, keys string) {
	b.t.Helper()
	b.runOnElement(selector, "e.focus()")
	run(b, chromedp.KeyEvent(keys))
}

// copied presses a copy button, and returns what a paste then gets from the clipboard.
func (b *tab) copied(button string) string {
	b.t.Helper()
	b.runOnElement(button+":not([hidden])", `window.said = window.pasted = null;
		new MutationObserver((_, o) => { said = e.textContent; o.disconnect() }).observe(e, {childList: true});
		document.onpaste = p => { pasted = p.clipboardData.getData("text/plain"); p.preventDefault() }`)
	b.press(button, kb.Enter)
	b.waitFor("said")
	assert.Equal(b.t, "Copied", eval[string](b, "said"))
	b.runOnElement(byTestID("search"), "e.focus()")
	_, err := chromedp.Call(b.ctx, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: kb.KeyDown, Commands: []string{"paste"}})
	require.NoError(b.t, err)
	b.waitFor("pasted !== null")
	return eval[string](b, "pasted")
}

func orderRecord(i int) *kgo.Record {
	return &kgo.Record{
		Key: fmt.Appendf(nil, "order-%d", 48200+i),
		Value: fmt.Appendf(nil, `{"order":%d,"status":%q,"customer":{"id":"c-%d","city":"Lund","newsletter":false},`+
			`"items":[{"sku":"A-%d","quantity":2,"price":19.90},{"sku":"B-7","quantity":1,"price":5.00}],"coupon":null,"currency":"EUR"}`,
			48200+i, []string{"paid", "shipped", "created"}[i%3], i*37%997, i),
		Headers: []kgo.RecordHeader{{Key: "trace-id", Value: fmt.Appendf(nil, "4bf92f3577b3%04x", i)}, {Key: "source", Value: []byte("checkout")}},
	}
}

func TestTheMessagesPageHasALineForEachRecord(t *testing.T) {
	client := recordsTopic(t, "lines", 1)
	var records []*kgo.Record
	for i := range 30 {
		records = append(records, orderRecord(i))
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	address := startConsole(t, sharedCluster(t)).URL + "/topic/messages?name=lines"
	b := newTab(t)
	run(b, chromedp.EmulateViewport(1440, 900))
	cluster.Eventually(t, patience, func(t *assert.CollectT) { // a slow broker adds a notice for a while
		b.open(address)
		assert.Equal(t, 1, b.count(byTestID("findings")), "a warning about the single replica takes some height")
		eval[bool](b, `document.querySelectorAll(".findings > li + li").forEach(e => e.remove()); true`) // as about this machine's disk
		onScreen := eval[int](b, `[...document.querySelectorAll(".record")].filter(e => e.getBoundingClientRect().bottom <= 900).length`)
		assert.GreaterOrEqual(t, onScreen, 15)
	})
	assert.Regexp(t, `^29\s0\s\d{4}-\d\d-\d\d [\d:.]{12}\sorder-48229\s\{"order":48229,"status":"created",`, b.text(row(29, "summary")))
	b.screenshot("messages-list")

	// The keyboard moves between lines and opens one, whose JSON folds.
	b.press(row(29, "summary"), "j"+kb.ArrowDown+"k"+kb.Enter)
	b.waitFor(`document.querySelector("#r-0-28[open] .json-line")`)
	assert.Contains(t, b.text(row(28, valueText)), "  \"customer\": {\n    \"id\": \"c-39\",\n")
	assert.Contains(t, b.text(row(28, byTestID("headers"))), "4bf92f3577b3001c")
	assert.Equal(t, 4, eval[int](b, `new Set(["key", "string", "number", "literal"].map(kind => getComputedStyle(document.querySelector("#r-0-28 pre .json-" + kind)).color)).size`))
	b.press(row(28, `[aria-label^='"customer"']`), kb.Enter)
	assert.Contains(t, b.text(row(28, valueText)), "  \"customer\": {3 keys},\n  \"items\": [\n")
	b.screenshot("messages-open")
	b.checkAccessibility("an open record")
	run(b, chromedp.KeyEvent(kb.Escape))
	b.waitFor(`document.activeElement.matches("#r-0-28:not([open]) > summary")`)

	// A live tail does not push an open record away.
	b.click(byTestID("tail"))
	b.click(row(29, "summary"))
	require.NoError(t, client.ProduceSync(t.Context(), orderRecord(30)).FirstErr())
	b.waitText(byTestID("scanned"), "1 new record · close the open record")
	assert.Zero(t, b.count("#r-0-30"))
	b.click(row(29, "summary"))
	b.click(row(30, "summary"))
	b.waitText(row(30, "pre .json-number"), "48230")
	b.click(byTestID("tail"))

	_, err := chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true})
	require.NoError(t, err)
	b.open(address)
	b.press(row(28, "summary"), kb.Enter)
	assert.Contains(t, b.text(row(28, valueText)), "  \"customer\": {\n    \"id\": \"c-39\",\n")
	assert.Zero(t, b.count(".json-line, .records button:not([hidden])"), "without JavaScript")
}

func TestOpenedRecordsAreShownAndCopiedExactly(t *testing.T) {
	const (
		exact = iota
		text
		binary
		tombstone
		large
		deep
	)
	var numbers []string
	for i := range 50_000 {
		numbers = append(numbers, fmt.Sprint(i))
	}
	values := [][]byte{
		exact:     []byte("{\"z\":9007199254740993,\"2\":1.10,\"1\":[],\"z\":\"<img src=x data-injected>\",\"__proto__\":{\"a\\\"{\":\"gnp\u202e.exe\\\\\"}}"),
		text:      []byte("\ufeff<b data-injected>one</b>\n\ttwo\x1b[31m\u202e"),
		binary:    []byte("\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR\xff"),
		tombstone: nil,
		large:     []byte(`{"numbers":[` + strings.Join(numbers, ",") + `],"last":true}`),
		deep:      []byte(strings.Repeat("[", 5000) + strings.Repeat("]", 5000)),
	}
	client := recordsTopic(t, "exact", 1)
	for _, value := range values {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Value: value}).FirstErr())
	}
	p := startDirectConsole(t, slices.Concat(signInFlags, []string{"--bootstrap-server", sharedCluster(t).Bootstrap()})...)
	proxy := startNginx(t, "", nginxLocation(pathPrefix+"/", p.Direct, nginxAuthHeaders(proxyUser, "kafka-admins")))
	const page = pathPrefix + "/topic/messages?name=exact&from=oldest"
	copyValue := byTestID("value") + " [data-copy]"
	b := newTab(t)
	b.open("http://" + proxy + page)
	require.True(t, eval[bool](b, "Boolean(navigator.clipboard)"))
	b.click(row(exact, "summary"))
	assert.Equal(t, string(values[exact]), b.copied(row(exact, copyValue)))

	b.open(publicURL("http", proxy) + page)
	require.False(t, eval[bool](b, "Boolean(navigator.clipboard)"))
	for offset := range values {
		b.click(row(offset, "summary"))
	}
	for _, offset := range []int{exact, text, large} {
		assert.Equal(t, string(values[offset]), b.copied(row(offset, copyValue)), offset)
	}
	assert.Equal(t, "89504e470d0a1a0a0000000d49484452ff", b.copied(row(binary, copyValue)))
	assert.Equal(t, `{
  "z": 9007199254740993,
  "2": 1.10,
  "1": [],
  "z": "<img src=x data-injected>",
  "__proto__": {
    "a\"{": "gnp\u202e.exe\\"
  }
}`, b.text(row(exact, valueText)))
	assert.Equal(t, "\ufffd<b data-injected>one</b>\n\ttwo␛[31m\ufffd", b.text(row(text, valueText)))
	assert.Contains(t, b.text(row(tombstone, "summary")), "tombstone")
	assert.Zero(t, b.count("[data-injected]"))

	// Large and deep documents are built only as far as they are unfolded.
	assert.Equal(t, "{\n  \"numbers\": [50000 items],\n  \"last\": true\n}", b.text(row(large, valueText)))
	b.waitText(row(deep, valueText), "1 item")
	b.screenshot("messages-odd")
	b.click(row(large, `[aria-label^='"numbers"']`))
	b.click(row(large, ".json-more"))
	assert.Contains(t, b.text(row(large, valueText)), "    399,\n    Show more (49600 left)\n")
	b.click(row(deep, ".tools button")) // Expand
	assert.Less(t, b.count(row(deep, ".json-line")), 100)
}

func TestAnOpenedRecordHasReadableEscapesAndAlignedHeaders(t *testing.T) {
	const value = `{"n\u00e4me":"Zo\u00eb \u5c71 \ud83c\udf89 \u003cb\u003e\/","kept":"\u202e\u001b\u200b\u00a0\u3164\ud83c\u0022\u005c\\u00eb\n"}`
	record := &kgo.Record{Value: []byte(value), Headers: []kgo.RecordHeader{
		{Key: "trace-id", Value: []byte("abc-123")}, {Key: "short", Value: []byte{0, 1, 0xff}}, {Key: "null"}, {Key: "long", Value: make([]byte, 40)}}}
	require.NoError(t, recordsTopic(t, "escapes", 1).ProduceSync(t.Context(), record).FirstErr())
	b := newTab(t)
	b.open(startConsole(t, sharedCluster(t)).URL + "/topic/messages?name=escapes&text=Zo%C3%AB")
	b.click(row(0, "summary"))
	b.waitFor(`document.querySelector("#r-0-0[open] .json-line")`)
	assert.Equal(t, `{
  "näme": "Zoë 山 🎉 <b>/",
  "kept": "\u202e\u001b\u200b\u00a0\u3164\ud83c\u0022\u005c\\u00eb\n"
}`, b.text(row(0, valueText)))
	assert.Equal(t, value, b.copied(row(0, byTestID("value")+" [data-copy]")))

	assert.Contains(t, b.text(row(0, byTestID("headers"))), "0001 ff")
	assert.Zero(t, eval[int](b, `[...document.querySelectorAll(".headers pre")].filter(e => e.scrollWidth > e.clientWidth).length`), "scrollbars")
	assert.Equal(t, 1, eval[int](b, `new Set([...document.querySelectorAll(".headers dt + dd")].map(e => e.getBoundingClientRect().left)).size`))
	b.screenshot("messages-headers")
}
