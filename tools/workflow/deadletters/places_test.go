package deadletters

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestARangeIsReadAsItIsPrinted(t *testing.T) {
	for text, want := range map[string]Range{"0:17": {0, 17, 17}, "3:17-22": {3, 17, 22}} {
		got, err := ParseRange(text)
		assert.NoError(t, err)
		assert.Equal(t, want, got)
		assert.Equal(t, text, got.String())
	}
	for _, text := range []string{"", "17", "0:", "0:-1", "0:17-", "0:22-17", "-1:17", "0:1-2-3", "0:9223372036854775807"} {
		_, err := ParseRange(text)
		assert.ErrorContains(t, err, "PARTITION:OFFSET", text)
	}
}

func TestOverlappingRangesNameEachLetterOnce(t *testing.T) {
	given := []Range{{1, 0, 9}, {0, 8, 8}, {0, 5, 5}, {0, 4, 6}, {0, 6, 7}}
	assert.Equal(t, []Range{{0, 4, 7}, {0, 8, 8}, {1, 0, 9}}, merged(given))
	assert.Nil(t, merged(nil), "without --letter, a redrive has all pending letters")
}
