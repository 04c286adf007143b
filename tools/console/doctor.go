package console

import (
	"context"
	"time"

	"barnabas/admin/health"
	"barnabas/tools/native"
)

func doctorPage() page {
	return page{path: "/doctor", title: "Doctor", file: "doctor.html", under: "/doctor", entry: true, pace: 10 * time.Second, live: []string{"findings"}, data: doctor}
}

// doctorData is what is wrong or going to be.
type doctorData struct {
	Status    health.Status
	Findings  []health.Finding
	Counts    health.Counts
	NotJudged []string
}

func doctor(ctx context.Context, c *Console, _ question) (any, error) {
	s, err := c.thoroughSnapshot(ctx, 10*time.Second)
	if err != nil {
		return nil, err
	}
	findings, counts := health.Diagnose(s, c.connection())
	return &doctorData{health.StatusOf(findings), findings, counts, s.Optional}, nil
}

func (c *Console) connection() health.Connection {
	return native.Connection(c.Bootstrap, c.CommandConfig)
}
