package metrics

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"barnabas/broker/metrics/mbean"
)

// The classes of Kafka's MBeans. Each class has its own attributes.
const (
	gaugeClass     = "com.yammer.metrics.reporting.JmxReporter$Gauge"
	meterClass     = "com.yammer.metrics.reporting.JmxReporter$Meter"
	histogramClass = "com.yammer.metrics.reporting.JmxReporter$Histogram"
	timerClass     = "com.yammer.metrics.reporting.JmxReporter$Timer"
	// kafkaMBeanClass is the class of an MBean whose attributes come from several families.
	kafkaMBeanClass = "org.apache.kafka.common.metrics.JmxReporter$KafkaMbean"
)

// beanLocation says where a metric family appears among the MBeans: its object name, class and
// attribute.
type beanLocation struct {
	class string
	// The object name is prefix, then a key for each label, then suffix.
	prefix, suffix string
	attribute      string
	javaValue      func(float64) any
	eventType      string // the EventType attribute of a meter or timer
	rate           string // name of the attribute that has a counter's recent rate
	noTopics       bool
}

func asByte(v float64) any   { return int8(v) }
func asInt(v float64) any    { return int32(v) }
func asLong(v float64) any   { return int64(v) }
func asDouble(v float64) any { return v }

// withMBean returns the family with its MBean's object name set. In name, * stands for the labels,
// and RESOURCE for the value of the resource label.
func (f Family) withMBean(name string, p beanLocation) Family {
	p.prefix, p.suffix, _ = strings.Cut(name, ",*")
	f.bean = &p
	return f
}

func (f Family) gauge(name string, javaValue func(float64) any) Family {
	return f.withMBean(name, beanLocation{class: gaugeClass, attribute: "Value", javaValue: javaValue})
}

func (f Family) byteGauge(name string) Family   { return f.gauge(name, asByte) }
func (f Family) intGauge(name string) Family    { return f.gauge(name, asInt) }
func (f Family) longGauge(name string) Family   { return f.gauge(name, asLong) }
func (f Family) doubleGauge(name string) Family { return f.gauge(name, asDouble) }
func (f Family) textGauge(name string) Family   { return f.gauge(name, nil) }
func (f Family) histogram(name string) Family {
	return f.withMBean(name, beanLocation{class: histogramClass})
}

func (f Family) timer(name string) Family {
	return f.withMBean(name, beanLocation{class: timerClass, eventType: "calls"})
}

func (f Family) meter(name, eventType string) Family {
	return f.withMBean(name, beanLocation{class: meterClass, eventType: eventType})
}

func (f Family) attribute(name, attribute string) Family {
	return f.withMBean(name, beanLocation{class: kafkaMBeanClass, attribute: attribute, javaValue: asDouble})
}

func (f Family) intAttribute(name, attribute string) Family {
	return f.withMBean(name, beanLocation{class: kafkaMBeanClass, attribute: attribute, javaValue: asInt})
}

func (f Family) longAttribute(name, attribute string) Family {
	return f.withMBean(name, beanLocation{class: kafkaMBeanClass, attribute: attribute, javaValue: asLong})
}

func (f Family) withRate(attribute string) Family {
	f.bean.rate = attribute
	return f
}

// withoutTopics exposes only the broker's total as an MBean. Kafka has no per-topic MBeans for this
// family, and a sum over a name pattern would count twice.
func (f Family) withoutTopics() Family {
	f.bean.noTopics = true
	return f
}

// keyOrder is the order of keys in Kafka's object names, on which the JMX exporter's rules depend.
var keyOrder = []string{"user", "clientId", "topic", "partition", "request", "clientSoftwareName", "clientSoftwareVersion"}

func tagsOf(labels []Label) (tags, resource string) {
	// Labels that are not in keyOrder sort last.
	rank := func(l Label) uint { return uint(slices.Index(keyOrder, l.Name)) }
	slices.SortStableFunc(labels, func(a, b Label) int { return cmp.Compare(rank(a), rank(b)) })
	if i := slices.IndexFunc(labels, func(l Label) bool { return l.Name == "resource" }); i >= 0 {
		resource = labels[i].Value
	}
	text := make([]byte, 0, 128)
	for _, l := range labels {
		switch {
		case l.Name == "resource":
			continue
		case l.Name == "clientId" && resource != "":
			l.Name = "client-id"
		case l.Name == "user":
			l.Value = strings.ReplaceAll(url.QueryEscape(l.Value), "+", "%20")
		}
		text = append(append(append(append(text, ','), l.Name...), '='), mbean.Sanitize(l.Value)...)
	}
	return string(text), resource
}

// beanScrape turns a scrape into MBeans. If tick is set, it only updates their moving rates.
type beanScrape struct {
	now   time.Time
	tick  bool
	rates *rates

	beans      []mbean.Bean
	shared     map[string]int    // index in beans, by object name
	attributes []mbean.Attribute // spare capacity for the next beans, to allocate less often
}

// SetText sets a string value, for a family that is exposed only as an MBean.
func (s *Scrape) SetText(f *Family, text string) { s.setValue(f, text) }

func (s *Scrape) setValue(f *Family, value any) {
	if s.beans != nil && !s.beans.tick {
		s.beans.addAttribute(f, Labelled{}, f.bean.attribute, value)
	}
}

func (b *beanScrape) set(f *Family, at Labelled, value float64) {
	p := f.bean
	switch {
	case p == nil || p.noTopics && at.tags != "":
	case b.tick && (p.class == meterClass || p.rate != ""):
		b.rates.update(f, at.tags, value, b.now)
	case b.tick:
	case p.class == meterClass:
		b.add(f, at, b.appendRates(append(make([]mbean.Attribute, 0, 7), long("Count", int64(value))), f, at, value))
	default:
		b.addAttribute(f, at, p.attribute, p.javaValue(value))
		if p.rate != "" {
			b.addAttribute(f, at, p.rate, b.rates.meterFor(f, at.tags).recentRate(value, b.now))
		}
	}
}

func long(name string, n int64) mbean.Attribute {
	return mbean.Attribute{Name: name, Type: "long", Value: n}
}

func double(name string, v float64) mbean.Attribute {
	return mbean.Attribute{Name: name, Type: "double", Value: v}
}

func timeUnit(name string, unit mbean.TimeUnit) mbean.Attribute {
	return mbean.Attribute{Name: name, Type: "java.util.concurrent.TimeUnit", Value: unit}
}

func (b *beanScrape) appendRates(to []mbean.Attribute, f *Family, at Labelled, count float64) []mbean.Attribute {
	unit, perUnit := mbean.TimeUnit("SECONDS"), func(rate float64) float64 { return rate }
	// The idle time is read slightly later than the tick's timestamp, so the idle share could
	// exceed 1. Cap it.
	if f == &HandlerIdleTime {
		unit, perUnit = "NANOSECONDS", func(rate float64) float64 { return min(1, rate/1e9) }
	}
	m := b.rates.meterFor(f, at.tags)
	return append(to, mbean.Attribute{Name: "EventType", Type: "java.lang.String", Value: f.bean.eventType}, timeUnit("RateUnit", unit),
		double("MeanRate", perUnit(m.meanRate(count, b.now))), double("OneMinuteRate", perUnit(m.moving[0])),
		double("FiveMinuteRate", perUnit(m.moving[1])), double("FifteenMinuteRate", perUnit(m.moving[2])))
}

// addHistogramOrTimer adds a histogram or a timer MBean. As in Kafka, the percentiles cover only
// recent durations, and the other attributes cover all of them.
func (b *beanScrape) addHistogramOrTimer(f *Family, at Labelled, count int64, mean float64, all, recent *bucketCounts) {
	if f.bean == nil {
		return
	}
	isTimer := f.bean.class == timerClass
	if b.tick {
		if isTimer {
			b.rates.update(f, at.tags, float64(count), b.now)
		}
		return
	}
	least, most, deviation := all.minMaxStdDev()
	attributes := []mbean.Attribute{long("Count", count), double("Min", least), double("Max", most), double("Mean", mean), double("StdDev", deviation)}
	for _, q := range quantiles {
		attributes = append(attributes, double(q.attribute, recent.quantile(q.share)))
	}
	if isTimer {
		attributes = append(b.appendRates(attributes, f, at, float64(count)), timeUnit("LatencyUnit", "MILLISECONDS"))
	}
	b.add(f, at, attributes)
}

func (p *beanLocation) objectName(at Labelled) string {
	if at.resource != "" {
		return strings.Replace(p.prefix, "RESOURCE", at.resource, 1) + at.tags
	}
	return p.prefix + at.tags + p.suffix
}

func (b *beanScrape) add(f *Family, at Labelled, attributes []mbean.Attribute) {
	b.beans = append(b.beans, mbean.Bean{Name: f.bean.objectName(at), Class: f.bean.class, Description: f.Help, Attributes: attributes})
}

func (b *beanScrape) addAttribute(f *Family, at Labelled, attribute string, value any) {
	if f.bean.class == gaugeClass {
		if len(b.attributes) == 0 {
			b.attributes = make([]mbean.Attribute, 256)
		}
		b.attributes[0] = mbean.Attribute{Name: attribute, Type: "java.lang.Object", Value: value}
		b.add(f, at, b.attributes[:1:1])
		b.attributes = b.attributes[1:]
		return
	}
	name := f.bean.objectName(at)
	// Kafka declares all attributes of these MBeans as double.
	a := mbean.Attribute{Name: attribute, Type: "double", Value: value}
	class := kafkaMBeanClass
	if mbean.Domain(name) == "java.lang" {
		a.Type, class = javaType(value), "java.lang.management."+mbean.Property(name, "type")+"MXBean"
	}
	i, found := b.shared[name]
	if !found {
		i, b.beans = len(b.beans), append(b.beans, mbean.Bean{Name: name, Class: class})
		b.shared[name] = i
	}
	b.beans[i].Attributes = append(b.beans[i].Attributes, a)
}

func javaType(value any) string {
	switch value.(type) {
	case int32:
		return "int"
	case int64:
		return "long"
	case string:
		return "java.lang.String"
	case mbean.MemoryUsage:
		return "javax.management.openmbean.CompositeData"
	}
	return "double"
}
