package cleanup

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAReportOfPurgesKeepsWhatItsLengthAllows(t *testing.T) {
	p := Purges{
		Below: 9, TombstonesBelow: 2, Clean: 10, Compacted: 12, Version: 5, JoinOffset: 20, Damaged: true,
		Epochs: []EpochStart{{1, 3}, {4, 8}},
	}
	data := p.Encode()
	assert.Equal(t, &p, DecodePurges(data))
	assert.Equal(t, &p, DecodePurges(append(data, 1, 2, 3)), "from a later release")
	p.Epochs = nil
	assert.Equal(t, &p, DecodePurges(data[:len(data)-1]))
	p.TombstonesBelow = p.Below
	assert.Equal(t, &p, DecodePurges(data[:41]), "from 1.6.0")
	assert.Nil(t, DecodePurges(data[:40]))
}
