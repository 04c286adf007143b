package units

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/phrase"
)

func TestDurationsAreReadInBothFormsAndWrittenShort(t *testing.T) {
	for text, want := range map[string]string{
		"1h": "1h", "PT1H": "1h", "90m": "1h30m", "P1DT2H": "26h", "600s": "10m", "10s": "10s",
		"1h0m10s": "1h0m10s", "0s": "0s", "500ms": "500ms",
	} {
		d, err := Duration(text)
		assert.NoError(t, err, text)
		assert.Equal(t, want, phrase.Duration(d), text)
	}
	d, _ := Duration("1h")
	assert.Equal(t, time.Hour, d)
	_, err := Duration("soon")
	assert.EqualError(t, err, `"soon" is not a duration such as 1h, 30m or P1DT2H`)
}
