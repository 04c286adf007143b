package core

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAWrongPasswordBlocksItsAddressForAWhile(t *testing.T) {
	now := time.Unix(1000, 0)
	guesses := loginLimiter{BlockedUntil: map[netip.Prefix]time.Time{}}
	wrong, right := func() bool { return false }, func() bool { return true }
	here, elsewhere := AddressRange("192.0.2.1:1000"), AddressRange("192.0.2.2:1000")
	for _, step := range []struct {
		from          netip.Prefix
		at            time.Duration
		check         func() bool
		right, looked bool
	}{
		{here, 0, right, true, true},
		{here, 0, wrong, false, true},
		{here, blockAfterFailure - 1, right, false, false},
		{elsewhere, blockAfterFailure - 1, right, true, true},
		{here, blockAfterFailure, wrong, false, true},
		{here, 2 * blockAfterFailure, right, true, true},
	} {
		isRight, checked := guesses.attempt(step.from, now.Add(step.at), step.check)
		assert.Equal(t, step.right, isRight, step)
		assert.Equal(t, step.looked, checked, step)
	}
	assert.Equal(t, AddressRange("192.0.2.1:1000"), AddressRange("[::ffff:192.0.2.1]:2000"))
	assert.Equal(t, AddressRange("[2001:db8::1]:1000"), AddressRange("[2001:db8::2]:1000"))
	assert.NotEqual(t, AddressRange("[2001:db8::1]:1000"), AddressRange("[2001:db8:0:1::1]:1000"))

	for n := range 2 * maxBlockedAddresses {
		guesses.attempt(AddressRange(fmt.Sprintf("10.0.%d.%d:1", n/256, n%256)), now, wrong)
	}
	assert.Len(t, guesses.BlockedUntil, maxBlockedAddresses)
	_, checked := guesses.attempt(elsewhere, now, right)
	assert.False(t, checked)
	isRight, _ := guesses.attempt(elsewhere, now.Add(blockAfterFailure), right)
	assert.True(t, isRight)
}

func TestAUsersFileWithoutAValidLineIsRefused(t *testing.T) {
	for _, text := range []string{"", "# nobody\n", "vera:viewer\n", "vera:admin:x\n", "vera:viewer:\n", ":viewer:x\n"} {
		path := filepath.Join(t.TempDir(), "users")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := ReadUsers(path)
		assert.Error(t, err, "%q", text)
	}
	users, err := ReadUsers("")
	require.NoError(t, err)
	assert.Nil(t, users)
}
