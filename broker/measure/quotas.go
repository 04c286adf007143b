package measure

import (
	"strings"
	"time"

	"barnabas/broker/metrics"
	"barnabas/broker/quota"
)

// quotaFamilies maps each kind of quota to Kafka's name for it and to its rate metric.
var quotaFamilies = map[quota.Kind]struct {
	resource string
	rate     *metrics.Family
}{
	quota.Produce: {"Produce", &metrics.QuotaByteRate}, quota.Fetch: {"Fetch", &metrics.QuotaByteRate},
	quota.Request: {"Request", &metrics.QuotaRequestTime}, quota.Mutation: {"ControllerMutation", &metrics.QuotaMutationRate},
}

func (c *Collector) measureQuotas(s *metrics.Scrape) {
	now := time.Now()
	for kind, family := range quotaFamilies {
		for _, r := range c.src.ClientQuotas.Rates(kind, now) {
			labels := []metrics.Label{{Name: "resource", Value: family.resource}}
			if r.Client.User != "" {
				labels = append(labels, metrics.Label{Name: "user", Value: r.Client.User})
			}
			if r.Client.ID != "" {
				// a client id may be any bytes
				labels = append(labels, metrics.Label{Name: "clientId", Value: strings.ToValidUTF8(r.Client.ID, "?")})
			}
			at := s.With(labels...)
			at.Set(family.rate, r.PerSecond)
			if kind == quota.Mutation {
				at.Set(&metrics.QuotaTokens, r.Tokens)
			}
			if r.PauseMs > 0 { // Kafka reports no throttle time if it is zero
				at.Set(&metrics.QuotaThrottleTime, r.PauseMs)
			}
		}
	}
	if c.src.ClientQuotas.Any(quota.Request) {
		s.Set(&metrics.ExemptRequestTime, c.src.ClientQuotas.ExemptRate(now))
	}
}
