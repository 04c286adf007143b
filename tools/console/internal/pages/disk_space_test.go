package pages

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/console/internal/consoletest"
)

func TestADiskShowsItsFreeSpace(t *testing.T) {
	const gb = 1_000_000_000
	for name, c := range map[string]struct {
		total, usable int64
		want          string
	}{
		"much is reserved": {270 * gb, 57 * gb, `<span title="57.0 GB of 270.0 GB (21%) free; the rest is used, or reserved by the file system">57.0 GB</span>`},
		"at the threshold": {100 * gb, 15 * gb, `>15.0 GB ▲</span>`},
		"full":             {100 * gb, 0, `>0 B ▲</span>`},
		"not reported":     {-1, -1, ""},
	} {
		f := consoletest.NewFake()
		for _, dirs := range f.State.Dirs {
			dirs[0].Total, dirs[0].Usable = c.total, c.usable
		}
		s := consoletest.Serve(t, f, nil)
		for _, path := range []string{"/", "/brokers", "/broker?id=1"} {
			body := s.Page(path)
			assert.Contains(t, body, "Disk free", name+path)
			assert.NotContains(t, body, "Disk used", name+path)
			assert.Contains(t, body, c.want, name+path)
			assert.Equal(t, c.want != "", strings.Contains(body, "reserved by the file system"), name+path)
		}
	}
}
