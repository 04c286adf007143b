package metrics

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// Kind is the Prometheus type of a family.
type Kind int8

const (
	Gauge   Kind = iota
	Counter      // never decreases while its series exists
)

// Family is a metric with all its series. A family without a Name is exposed only as an MBean.
type Family struct {
	Name, Help string
	Kind       Kind

	bean *beanLocation // nil if the family has no MBean
}

// Source adds its current values to a scrape.
type Source func(*Scrape)

// Registry holds the sources of all metrics. Create it with New.
type Registry struct {
	runtime  *prometheus.Registry // the metrics of the process and the Go runtime
	spelling Spelling

	mu struct {
		sync.Mutex // held during a scrape: sources run one at a time
		sources    []Source
		rates      scrapeRates
	}
}

// New returns a Registry that shows the process and its runtime. spelling is the metric naming
// scheme for scrapes that request none.
func New(spelling Spelling) *Registry {
	r := &Registry{runtime: prometheus.NewRegistry(), spelling: spelling}
	r.mu.rates = scrapeRates{}
	r.runtime.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Add makes a source part of every scrape from now on. Two sources must not give the same family
// the same labels.
func (r *Registry) Add(s Source) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.sources = append(r.mu.sources, s)
}

// Gather implements prometheus.Gatherer: all families, in the order of their names.
func (r *Registry) Gather() ([]*dto.MetricFamily, error) {
	var text bytes.Buffer
	if err := r.write(&text, r.spelling); err != nil {
		return nil, err
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(&text)
	return slices.SortedFunc(maps.Values(families), func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) }), err
}

// write writes a scrape in the text format. The broker's metrics are formatted here and not by the
// Prometheus client library, which would allocate, hash and sort each of the 100,000 values of a
// broker with 10,000 partitions.
func (r *Registry) write(w io.Writer, spelling Spelling) error {
	s := r.scrape(spelling)
	for _, name := range slices.Sorted(maps.Keys(s.byName)) {
		t := s.byName[name]
		if err := t.write(w, spelling.alias(t.family, name)); err != nil {
			return err
		}
	}
	process, err := r.runtime.Gather()
	for _, f := range process {
		if _, err := expfmt.MetricFamilyToText(w, f); err != nil {
			return err
		}
	}
	return err
}

func (r *Registry) scrape(spelling Spelling) *Scrape {
	rules, _ := spelling.rules()
	return r.collectFromSources(&Scrape{spelling: rules, byFamily: map[*Family]*familyText{}, byName: map[string]*familyText{}})
}

func (r *Registry) collectFromSources(s *Scrape) *Scrape {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.rates = r.mu.rates
	if s.beans != nil {
		// Read the clock only now, since waiting for the lock may have taken long.
		s.beans.now = time.Now()
	}
	for _, source := range r.mu.sources {
		source(s)
	}
	return s
}

// Scrape is one reading of all metrics.
type Scrape struct {
	spelling Spelling
	rates    scrapeRates
	byFamily map[*Family]*familyText
	// byName exists because a naming scheme may give two families the same name.
	byName map[string]*familyText
	beans  *beanScrape // beans is set, instead of the fields above, if the scrape is for MBeans.
}

// ForMBeans reports whether the scrape is for MBeans. Such a scrape drops the families that have no
// MBean, so a source need not compute them.
func (s *Scrape) ForMBeans() bool { return s.beans != nil }

// CountersOnly reports whether the scrape only updates the moving rates of MBeans. Such a scrape
// runs every five seconds, and a source may skip all gauges in it.
func (s *Scrape) CountersOnly() bool { return s.beans != nil && s.beans.tick }

type familyText struct {
	family *Family
	name   string
	// The text is in chunks of whole lines, since one slice would be copied many times while it grows.
	full [][]byte
	text []byte // the last chunk
}

const maxChunkBytes = 64 << 10

// reserve makes the last chunk large enough for some more bytes.
func (t *familyText) reserve(size int) {
	if cap(t.text)-len(t.text) < size {
		t.full = append(t.full, t.text)
		t.text = make([]byte, 0, max(size, min(2*cap(t.text), maxChunkBytes)))
	}
}

// write writes the text, and then the same under its alias, which may be nil.
func (t *familyText) write(w io.Writer, alias *strings.Replacer) error {
	chunks := append(t.full, t.text)
	for _, chunk := range chunks {
		if _, err := w.Write(chunk); err != nil {
			return err
		}
	}
	if alias == nil {
		return nil
	}
	_, err := alias.WriteString(w, string(bytes.Join(chunks, nil)))
	return err
}

// Spelling returns the naming scheme of this scrape's metrics.
func (s *Scrape) Spelling() Spelling { return s.spelling }

// Set sets the value of a family that has no labels.
func (s *Scrape) Set(f *Family, value float64) { Labelled{scrape: s}.Set(f, value) }

func (s *Scrape) textOf(f *Family, resource string) *familyText {
	if t := s.byFamily[f]; t != nil && resource == "" {
		return t
	}
	name := s.spelling.name(f, resource)
	t := s.byName[name]
	if t == nil {
		kind := "gauge"
		if f.Kind == Counter {
			kind = "counter"
		}
		t = &familyText{family: f, name: name}
		t.text = []byte("# HELP " + name + " " + helpEscapes.Replace(f.Help) + "\n# TYPE " + name + " " + kind + "\n")
		s.byName[name] = t
	}
	s.byFamily[f] = t
	return t
}

var (
	helpEscapes  = strings.NewReplacer(`\`, `\\`, "\n", `\n`)
	labelEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)
)

// Labelled sets values in a scrape under one set of labels.
type Labelled struct {
	scrape   *Scrape
	labels   []byte // the labels in Prometheus text format, including the braces
	tags     string // the labels as keys of an object name, each after a comma
	resource string // a quota's resource label, if the naming scheme puts it in the metric name
}

// Label is a name and a value.
type Label struct{ Name, Value string }

// With returns a Labelled for the labels. It can be used for several families.
func (s *Scrape) With(labels ...Label) Labelled {
	at := Labelled{scrape: s}
	if s.beans != nil {
		at.tags, at.resource = tagsOf(labels)
		return at
	}
	if s.spelling == Confluent {
		if i := slices.IndexFunc(labels, func(l Label) bool { return l.Name == "resource" }); i >= 0 {
			at.resource, labels = labels[i].Value, slices.Concat(labels[:i], labels[i+1:])
		}
	}
	if len(labels) == 0 {
		return at
	}
	slices.SortFunc(labels, func(a, b Label) int { return cmp.Compare(a.Name, b.Name) })
	text := append(make([]byte, 0, 64), '{')
	for _, l := range labels {
		text = append(append(text, s.spelling.label(l.Name, at.resource != "")...), `="`...)
		// Clients choose group ids and client ids, and one invalid byte fails the whole scrape.
		text = append(append(text, labelEscapes.Replace(strings.ToValidUTF8(l.Value, "?"))...), `",`...)
	}
	text[len(text)-1] = '}'
	at.labels = text
	return at
}

// Set sets a family's value under these labels.
func (l Labelled) Set(f *Family, value float64) {
	if l.scrape.beans != nil {
		l.scrape.beans.set(f, l, value)
		return
	}
	if f.Name == "" {
		return
	}
	t := l.scrape.textOf(f, l.resource)
	const longestValue = len(" -1.2345678901234567e-308\n")
	t.reserve(len(t.name) + len(l.labels) + longestValue)
	text := append(append(append(t.text, t.name...), l.labels...), ' ')
	if whole := int64(value); float64(whole) == value {
		text = strconv.AppendInt(text, whole, 10)
	} else {
		text = strconv.AppendFloat(text, value, 'g', -1, 64)
	}
	t.text = append(text, '\n')
	if l.scrape.spelling == Confluent && f.bean != nil && f.bean.rate != "" && strings.Contains(f.Name, "socket_server_metrics") {
		l.setRate(f, value)
	}
}
