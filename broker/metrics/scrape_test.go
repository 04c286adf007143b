package metrics

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALargeFamilyTakesLittleMoreMemoryThanItsText(t *testing.T) {
	const series = 20_000
	family, r := &Family{Name: "kafka_x_count", Kind: Counter}, New("jmx-exporter-1.x")
	r.Add(func(s *Scrape) {
		for i := range series {
			s.With(Label{"group", strconv.Itoa(i)}).Set(family, float64(i))
		}
	})
	text := r.scrape(r.spelling).byFamily[family]
	used, allocated := 0, 0
	for _, chunk := range append(text.full, text.text) {
		require.LessOrEqual(t, cap(chunk), maxChunkBytes)
		used, allocated = used+len(chunk), allocated+cap(chunk)
	}
	require.Less(t, allocated, used+2*maxChunkBytes)

	var out bytes.Buffer
	require.NoError(t, r.write(&out, r.spelling))
	for _, name := range []string{"kafka_x_count", "kafka_x_count_total"} {
		require.Equal(t, series, strings.Count(out.String(), "\n"+name+"{"), name)
	}
}
