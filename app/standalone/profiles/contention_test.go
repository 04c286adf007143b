package profiles

import (
	"compress/gzip"
	"io"
	"net/http"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func contendFor(t *testing.T, mu *sync.Mutex) {
	for t.Context().Err() == nil {
		mu.Lock()
		time.Sleep(time.Millisecond)
		mu.Unlock()
	}
}

func TestContentionIsSampledOnlyDuringARequest(t *testing.T) {
	server, err := Serve("127.0.0.1:0", logrus.NewEntry(logrus.New()))
	require.NoError(t, err)
	defer server.Close()
	var mu sync.Mutex
	for range 3 {
		go contendFor(t, &mu)
	}
	for _, name := range []string{"mutex", "block"} {
		require.EventuallyWithT(t, func(try *assert.CollectT) {
			resp, err := http.Get("http://" + server.Addr().String() + "/debug/pprof/" + name + "?seconds=1")
			require.NoError(try, err)
			defer resp.Body.Close()
			unzipped, err := gzip.NewReader(resp.Body)
			require.NoError(try, err)
			profile, err := io.ReadAll(unzipped)
			require.NoError(try, err)
			assert.Contains(try, string(profile), "contendFor")
		}, time.Minute, time.Millisecond, name)
		assert.Zero(t, runtime.SetMutexProfileFraction(-1))
	}
}
