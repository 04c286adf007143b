package mirrorshell

import (
	"maps"
	"time"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/topiccopy"
)

// defaultsMaxAge is below the sync interval, and spares the attempts of a promotion a request each.
const defaultsMaxAge = 4 * time.Second

func (s *Service) topicDefaults() mirrorstate.Defaults {
	v, defaults := s.cfg.Effective(), mirrorstate.Defaults{}
	for _, name := range topiccopy.WithDefaults {
		defaults[name], _ = v.TopicDefault(name)
	}
	return defaults
}

// defaultsReader returns a mirror.CoordinatorConfig.Defaults. A broker that is down counts with its last
// response.
func (c *cluster) defaultsReader() func() mirrorstate.Defaults {
	brokers := map[int32]mirrorstate.Defaults{}
	var common mirrorstate.Defaults
	var read time.Time
	return func() mirrorstate.Defaults {
		if time.Since(read) < defaultsMaxAge {
			return common
		}
		responses := c.Ask(mirrorstate.PeerRequest{Defaults: true})
		maps.DeleteFunc(responses, func(_ int32, r mirrorstate.PeerResponse) bool { return r.Error != "" })
		for id, r := range responses {
			brokers[id] = r.Defaults
		}
		common, read = mirrorstate.CommonDefaults(brokers), time.Now()
		return common
	}
}
