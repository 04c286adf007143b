package broker

import (
	"barnabas/config"
	"barnabas/internal/engine/scrub"
)

func scrubConfig(v *config.Values) scrub.Config {
	return scrub.Config{
		Enabled: v.Bool("barnabas.scrub.enable"),
		Period:  v.Millis("barnabas.scrub.period.ms"),
		MaxRate: v.Int("barnabas.scrub.max.bytes.per.second"),
	}
}
