package identity

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

func TestRecordIsOfThePreviousProcessOnlyIfAllFieldsMatch(t *testing.T) {
	record := sessionRecord{boot: "b1", lock: "8:17", broker: 3, cluster: "c", key: zkstate.SessionKey{ID: -5, Password: []byte("secret")}}
	matching := startingProcess{boot: "b1", lock: "8:17", broker: 3, cluster: "c", owner: -5}
	assert.True(t, record.isOfPreviousProcess(matching))
	for _, row := range []struct {
		name   string
		change func(*sessionRecord, *startingProcess)
	}{
		{"a copied directory: another lock file", func(_ *sessionRecord, v *startingProcess) { v.lock = "8:18" }},
		{"the same number on another volume", func(_ *sessionRecord, v *startingProcess) { v.lock = "9:17" }},
		{"a clone on another machine, or a reboot", func(_ *sessionRecord, v *startingProcess) { v.boot = "b2" }},
		{"another broker's directory", func(_ *sessionRecord, v *startingProcess) { v.broker = 4 }},
		{"another cluster", func(_ *sessionRecord, v *startingProcess) { v.cluster = "d" }},
		{"another session is registered: Apache Kafka ran here meanwhile, or another broker has the id", func(_ *sessionRecord, v *startingProcess) { v.owner = 6 }},
		{"no registration", func(_ *sessionRecord, v *startingProcess) { v.owner = 0 }},
		{"no session id and no registration", func(n *sessionRecord, v *startingProcess) { n.key.ID, v.owner = 0, 0 }},
		{"no lock: the directory is offline", func(n *sessionRecord, v *startingProcess) { n.lock, v.lock = "", "" }},
		{"a system without a boot id", func(n *sessionRecord, v *startingProcess) { n.boot, v.boot = "", "" }},
	} {
		n, v := record, matching
		row.change(&n, &v)
		assert.False(t, n.isOfPreviousProcess(v), row.name)
	}
}

func TestSessionRecordRoundTrip(t *testing.T) {
	for _, id := range []int64{1, 1 << 62, -1, -1 << 63, 0x100f1f0a5b30001} {
		record := sessionRecord{boot: "4f1c", lock: "8:17", broker: 3, cluster: "Q4HgZECPSKKPg-sEGu3Ojw", key: zkstate.SessionKey{ID: id, Password: []byte{0, 1, 0xff}}}
		data, err := record.encode()
		require.NoError(t, err)
		back, err := decodeSessionRecord(data)
		require.NoError(t, err)
		assert.Equal(t, record, back)
	}
	for _, bad := range []string{"", "null", "{", `{"version":2}`, `{"version":1,"session":"1g","password":""}`, `{"version":1,"session":"0x1ffffffffffffffff","password":""}`, `{"version":1,"session":"0x1","password":"xyz"}`} {
		_, err := decodeSessionRecord([]byte(bad))
		assert.Error(t, err, bad)
		assert.NotContains(t, err.Error(), "xyz")
	}
}

func FuzzSessionRecord(f *testing.F) {
	f.Add([]byte(`{"version":1,"boot":"4f1c","lock":"8:17","broker":3,"cluster":"c","session":"0x100f1f0a5b30001","password":"0001ff"}`))
	f.Add([]byte(`{"version":1,"session":"-1","password":"0"}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, data []byte) {
		record, err := decodeSessionRecord(data)
		if err != nil {
			return
		}
		again, err := record.encode()
		require.NoError(t, err)
		back, err := decodeSessionRecord(again)
		require.NoError(t, err)
		require.Equal(t, record, back)
	})
}
