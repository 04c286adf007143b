package apis

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// faultsOf says what is wrong with the rows of a table.
func faultsOf(table []API) (faults []string) {
	for i, a := range table {
		req := kmsg.RequestForKey(a.Key)
		switch {
		case req == nil:
			faults = append(faults, fmt.Sprintf("%s: kmsg has no API with key %d", a.Name, a.Key))
		case i > 0 && a.Key <= table[i-1].Key:
			faults = append(faults, a.Name+" is not in the order of keys")
		case a.Min > a.Max || a.MaxWith(All) > req.MaxVersion():
			faults = append(faults, fmt.Sprintf("%s: kmsg has only the versions 0 to %d", a.Name, req.MaxVersion()))
		case !All.Has(a.Needs | a.Later.Needs):
			faults = append(faults, a.Name+" needs a feature that All lacks")
		case a.Later != Later{} && (a.Later.Max <= a.Max || a.Later.Needs == 0):
			faults = append(faults, a.Name+": Later needs a feature, and a version above Max")
		}
	}
	return faults
}

func TestEveryRowIsWellFormed(t *testing.T) {
	assert.Empty(t, faultsOf(Table))
	assert.Equal(t, []string{
		"MadeUp: kmsg has no API with key 999",
		"Early is not in the order of keys",
		"Ahead: kmsg has only the versions 0 to 0",
		"Hidden needs a feature that All lacks",
		"Always: Later needs a feature, and a version above Max",
	}, faultsOf([]API{
		{Key: 999, Name: "MadeUp"},
		{Key: 1, Name: "Early"},
		{Key: 47, Name: "Ahead", Max: 1},
		{Key: 48, Name: "Hidden", Needs: 1 << 7},
		{Key: 49, Name: "Always", Later: Later{Max: 1}},
	}))
}

func TestFeaturesAddAPIsAndVersions(t *testing.T) {
	for _, c := range []struct {
		key      kmsg.Key
		features Features
		highest  int16
	}{
		{kmsg.Produce, 0, 11},
		{kmsg.Produce, All, 11},
		{kmsg.ListOffsets, ConsumerProtocol, 9},
		{kmsg.ListOffsets, Default, 11},
		{kmsg.OffsetCommit, Enabled(false, true), 9},
		{kmsg.OffsetCommit, Enabled(true, false), 10},
		{kmsg.ShareFetch, Enabled(true, false), -1},
		{kmsg.ShareFetch, Enabled(false, true), 2},
	} {
		api := Lookup(c.key.Int16())
		assert.Equal(t, c.highest >= 0, api.Serves(c.features, c.highest), "%+v", c)
		assert.False(t, api.Serves(c.features, c.highest+1), "%+v", c)
	}
	for _, key := range []int16{-1, kmsg.Vote.Int16(), 999} {
		assert.Nil(t, Lookup(key))
	}
}
