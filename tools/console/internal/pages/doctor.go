package pages

import (
	"context"
	"strings"
	"time"

	"barnabas/admin/cluster"
	"barnabas/tools/console/internal/core"
)

func DoctorPage() core.Page {
	return core.Page{Path: "/doctor", Title: "Doctor", File: "doctor.html", Under: "/doctor", Entry: true, Pace: time.Second, Live: []string{"findings"}, Data: doctor}
}

// doctorData has the findings about current and likely problems.
type doctorData struct {
	healthSummary
	Scrubs []lastScrub
}

// lastScrub is the last complete scrub of a broker, or of one of its log directories.
type lastScrub struct {
	Broker int32
	At     time.Time
	Text   string // why At is zero
}

func lastScrubOf(s *cluster.Snapshot, broker int32, dir string) lastScrub {
	state, at := s.LastScrub(broker, dir)
	return lastScrub{broker, at, strings.ReplaceAll(string(state), "_", " ")}
}

func doctor(ctx context.Context, c *core.Console, _ core.Request) (any, error) {
	s, err := c.Snapshot(ctx, time.Second)
	if err != nil {
		return nil, err
	}
	const linksShown = 24 // per finding
	d := &doctorData{healthSummary: healthSummaryOf(c.Diagnose(ctx, s), nil, linksShown)}
	for _, b := range s.Brokers {
		d.Scrubs = append(d.Scrubs, lastScrubOf(s, b.ID, ""))
	}
	return d, nil
}
