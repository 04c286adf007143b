package damage

import (
	"flag"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

var away = flag.Duration("away", 8*time.Second, "how long the other brokers are down in the variant "+peersAway)

// startScrub scrubs the victim in the background, and returns a function that ends the command. Its
// result does not matter: recover scrubs again.
func (s *testCluster) startScrub(t *testing.T) (end func()) {
	cmd := exec.Command(cluster.Binary(t), "log", "scrub", "--bootstrap-server", s.victim().Addr, "--broker", "1", "--rate", "1GB/s")
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	return func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

// findDamageAlone starts the victim without the other brokers, and those a while later.
// Clients may get errors meanwhile, but no wrong response.
func (s *testCluster) findDamageAlone(t *testing.T) {
	peers := s.Brokers[victim:]
	s.launch(t, s.victim())
	s.victim().WaitReady(t)
	s.step, s.alone = "while the other brokers are down", true
	read := func() {
		_, _ = s.metadata(victim)
		s.checkClientReads(t)
	}
	read()
	end := s.startScrub(t)
	time.Sleep(*away)
	end()
	read()
	s.alone = false
	s.start(t, peers...)
}

// restartPeersDuringRepairs kills and starts the other brokers as soon as the victim has begun to
// repair its partitions.
func (s *testCluster) restartPeersDuringRepairs(t *testing.T, logs func() []string) {
	defer s.startScrub(t)()
	require.Eventually(t, func() bool { return strings.Contains(logs()[0], "Found damage") }, *patience, time.Millisecond)
	peers := s.Brokers[victim:]
	for _, b := range peers {
		b.Kill(t)
	}
	s.start(t, peers...)
}
