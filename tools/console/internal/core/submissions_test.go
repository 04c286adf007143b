package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAFormThatMayHaveBeenForgottenIsRefused(t *testing.T) {
	var all submissions
	for serial := range uint64(keptSubmissions + 5) {
		one, isNew := all.begin(fmt.Sprint(serial+1), serial+1)
		require.True(t, isNew)
		one.outcome.Attempted = true
		all.end(one)
	}
	assert.Len(t, all.byKey, keptSubmissions)
	forgotten, _ := all.begin("5", 5)
	assert.Nil(t, forgotten)
	remembered, isNew := all.begin("6", 6)
	assert.NotNil(t, remembered)
	assert.False(t, isNew)
}

func TestATokenIsForOneUserOfOneConsole(t *testing.T) {
	own, olga := newTokens(), User{Name: "olga"}
	token := own.Token(olga)
	assert.True(t, own.accepts(token, olga))
	assert.NotEqual(t, token, own.Token(olga))
	assert.False(t, own.accepts(token, User{Name: "vera"}))
	assert.False(t, newTokens().accepts(token, olga))
	for _, altered := range []string{"", ".", "2" + token[1:], "0" + token} {
		assert.False(t, own.accepts(altered, olga), altered)
	}
}
