package requestfailure

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheCauseOfATimeout(t *testing.T) {
	const remedy = ". Run 'barnabas doctor' for the remedy"
	up := func(id int32) Broker { return Broker{ID: id, Address: fmt.Sprint("b", id)} }
	down := func(id int32) Broker { return Broker{ID: id, Address: fmt.Sprint("b", id), Silent: "no route"} }
	cluster := func(controller int32, brokers ...Broker) Findings {
		return Findings{Responded: true, Controller: controller, Brokers: brokers}
	}
	for want, found := range map[string]Findings{
		"": {},
		"Every registered broker responds now, there is a controller, and ZooKeeper is reachable":     cluster(1, Broker{ID: 1, ZooKeeper: ZooKeeperRead}),
		"Every registered broker responds now. ZooKeeper may be down, which 'barnabas doctor' checks": cluster(1, up(1), up(2)),
		"The controller, broker 1 at b1, does not respond: no route" + remedy:                         cluster(1, down(1), up(2)),
		"Broker 2 at b2 does not respond: no route" + remedy:                                          cluster(UnknownController, up(1), down(2)),
		"Broker 4 is down. The other brokers respond, so the command may succeed if you repeat it. Otherwise run 'barnabas doctor'": {
			Responded: true, Controller: 1, Brokers: []Broker{up(1)}, Down: []int32{4}},
		"The cluster has no controller. Brokers 2, 3 are down" + remedy:            {Responded: true, Controller: -1, Brokers: []Broker{up(1)}, Down: []int32{2, 3}},
		"The cluster has no controller" + remedy:                                   cluster(-1, up(1)),
		"The bootstrap broker has received no metadata from a controller" + remedy: cluster(-1),
		"Broker 2 cannot read from ZooKeeper: no session. The cluster has no controller" + remedy: cluster(3,
			Broker{ID: 1, ZooKeeper: ZooKeeperSilent}, Broker{ID: 2, ZooKeeper: ZooKeeperFailed, ZooKeeperError: "no session."}),
		"Broker 1 responds, but not to a request that reads from ZooKeeper, which may be down" + remedy: cluster(1,
			Broker{ID: 1, ZooKeeper: ZooKeeperSilent}),
	} {
		err := Explain(fmt.Errorf("creating t: %w", context.DeadlineExceeded), found)
		assert.Equal(t, want, err.Cause)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorContains(t, err, "creating t: the request timed out")
	}
	waited := Explain(ErrTimedOut, Findings{Responded: true, Controller: 1, Brokers: []Broker{up(1)}, Down: []int32{4}})
	assert.Equal(t, "Broker 4 is down"+remedy, waited.Cause)
	many := Explain(ErrTimedOut, cluster(1, up(1), down(2), down(3), down(4), down(5), down(6)))
	assert.Contains(t, many.Cause, "Broker 4 at b4 does not respond: no route. The same holds for 2 more")
}
