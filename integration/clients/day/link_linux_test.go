package day

import (
	"strings"
	"sync/atomic"
	"time"

	"barnabas/integration/cluster"
)

// link is the network between a cluster and the other site. Each broker has a listener for it,
// which advertises a proxy. A stalled link keeps its connections open, and delivers nothing.
type link struct{ stalled atomic.Bool }

func (p *project) addLink() {
	p.link = new(link)
	for _, b := range p.brokers {
		p.attach(b)
	}
}

func (p *project) attach(b *container) {
	listener, proxy := p.address(b.name, "link"), p.address(b.name, "proxy")
	b.env["KAFKA_LISTENERS"] += ",LINK://" + listener
	b.env["KAFKA_ADVERTISED_LISTENERS"] += ",LINK://" + proxy
	b.env["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] += ",LINK:PLAINTEXT"
	// With the default of 5 minutes, records would rarely expire during a stall.
	b.env["KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS"] = "10000"
	hold := func(_ cluster.Frame, send func() bool) bool {
		for p.link.stalled.Load() && p.t.Context().Err() == nil {
			time.Sleep(pace)
		}
		return send()
	}
	cluster.StartProxy(p.t, proxy, listener, func(c *cluster.ProxyConn) { c.Forward(hold, hold) })
}

// linkBootstrap returns the cluster's addresses for the other site.
func (p *project) linkBootstrap() string {
	var addresses []string
	for _, b := range p.brokers {
		addresses = append(addresses, p.address(b.name, "proxy"))
	}
	return strings.Join(addresses, ",")
}
