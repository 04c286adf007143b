package metrics

import (
	"cmp"
	"io"
	"net/http"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/sirupsen/logrus"
)

// scrapeHandler serves a registry in the Prometheus text format. The query parameter "names"
// selects the naming scheme (see Spelling).
type scrapeHandler struct {
	registry *Registry
	log      *logrus.Entry
	running  chan struct{}
}

func newScrapeHandler(r *Registry, log *logrus.Entry) *scrapeHandler {
	return &scrapeHandler{registry: r, log: log, running: make(chan struct{}, scrapesAtOnce)}
}

func (h *scrapeHandler) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	spelling := cmp.Or(Spelling(req.URL.Query().Get("names")), h.registry.spelling)
	if !spelling.known() {
		http.Error(w, "names must be jmx-exporter, jmx-exporter-1.x, strimzi, strimzi-1.x or confluent", http.StatusBadRequest)
		return
	}
	select {
	case h.running <- struct{}{}:
		defer func() { <-h.running }()
	default:
		http.Error(w, "too many concurrent scrapes", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	var body io.Writer = w
	if acceptsGzip(req.Header.Get("Accept-Encoding")) {
		w.Header().Set("Content-Encoding", "gzip")
		// cannot fail: BestSpeed is a valid level
		zipped, _ := gzip.NewWriterLevel(w, gzip.BestSpeed)
		defer zipped.Close()
		body = zipped
	}
	if err := h.registry.write(body, spelling); err != nil {
		h.log.WithError(err).Debug("A scrape is incomplete")
	}
}

func acceptsGzip(header string) bool {
	for offer := range strings.SplitSeq(strings.ReplaceAll(header, " ", ""), ",") {
		if name, weight, weighted := strings.Cut(offer, ";q="); name == "gzip" {
			return !weighted || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}
