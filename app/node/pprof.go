package node

import (
	"fmt"
	"runtime"
	"sync"

	"barnabas/config"
	"barnabas/internal/base/logging"
)

const pprofListenerKey = "barnabas.pprof.listener"

// stopHeapSampling saves the memory of Go's heap profile, unless the process has chosen a rate.
var stopHeapSampling = sync.OnceFunc(func() {
	const goDefault = 512 << 10
	if runtime.MemProfileRate == goDefault {
		runtime.MemProfileRate = 0
	}
})

// servePprof serves Go's profiles, if the config has a listener for them.
func (n *Node) servePprof(v *config.Values) (err error) {
	address := v.String(pprofListenerKey)
	if address == "" {
		if n.opts.OwnProcess {
			stopHeapSampling()
		}
		return nil
	}
	if n.opts.ServeProfiles == nil {
		return fmt.Errorf("%s works only with 'barnabas broker'", pprofListenerKey)
	}
	if n.pprof, err = n.opts.ServeProfiles(address, logging.Part(n.log, "metrics")); err != nil {
		return fmt.Errorf("%s %s: %w", pprofListenerKey, address, err)
	}
	n.log.Infof("Serving profiles at http://%s/debug/pprof/, without authentication", n.pprof.Addr())
	return nil
}

func (n *Node) closePprof() error {
	if n.pprof == nil {
		return nil
	}
	return n.pprof.Close()
}
