package mirror_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/record"
)

func TestTheProducerResetWaitsForTheFirstNewBatch(t *testing.T) {
	for name, meanwhile := range map[string]func(*testing.T, *twoBrokers){
		"nothing":     func(*testing.T, *twoBrokers) {},
		"an election": func(_ *testing.T, b *twoBrokers) { b.copy.lead(b.copy.epoch+1, nil) },
		"retention and an election": func(_ *testing.T, b *twoBrokers) {
			b.copy.deleteBelow(1)
			b.copy.lead(b.copy.epoch+1, nil)
		},
		"a refused batch": func(t *testing.T, b *twoBrokers) {
			require.ErrorIs(t, b.copy.produce(&record.Producer{ID: 9}, strings.Repeat("x", 2<<20)).Err, kerr.MessageTooLarge)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTwoBrokers(t, 13)
			require.NoError(t, b.source.produce(&record.Producer{ID: 7}, "a").Err)
			b.copyOf()
			b.promote()
			meanwhile(t, b)
			assert.EqualValues(t, 1, b.copy.log().EndOffset())
			assert.EqualValues(t, 2, b.copy.produce(&record.Producer{ID: 7}, "new").BaseOffset, "not a retry of the source's batch")
			b.copy.lead(b.copy.epoch+1, nil)
			assert.EqualValues(t, 2, b.copy.produce(&record.Producer{ID: 7}, "new").BaseOffset, "a retry of the new batch")
			assert.EqualValues(t, 3, b.copy.log().EndOffset())
		})
	}
}
