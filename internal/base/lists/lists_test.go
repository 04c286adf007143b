package lists

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestListsKeepTheirOrderAndTheirInput(t *testing.T) {
	ids := []int32{3, 1, 2, 1}
	assert.Equal(t, []int32{3, 2}, Without(ids, []int32{1, 9}))
	assert.Equal(t, []int32{3, 2}, Filter(ids, func(id int32) bool { return id > 1 }))
	assert.Equal(t, []int32{3, 1, 2}, Distinct(ids))
	assert.Equal(t, []int32{3, 1, 2, 1}, ids)
}

func TestASubsetHasNoOtherID(t *testing.T) {
	assert.True(t, Subset(nil, nil))
	assert.True(t, Subset([]int32{2, 1}, []int32{1, 2, 3}))
	assert.False(t, Subset([]int32{1, 4}, []int32{1, 2, 3}))
}

func TestKeysAreSorted(t *testing.T) {
	assert.Equal(t, []int{1, 2, 3, 4, 5}, SortedKeys(map[int]bool{5: true, 3: false, 1: true, 4: true, 2: true}))
}

func TestMessagesNameTenEntriesAndCountTheRest(t *testing.T) {
	assert.Equal(t, "none", Join(nil))
	assert.Equal(t, "3,1", Join([]int32{3, 1}))
	names := strings.Fields("a b c d e f g h i j k")
	assert.Equal(t, "a, b", Abbreviate(names[:2]))
	assert.Equal(t, "a, b, c, d, e, f, g, h, i, j", Abbreviate(names[:10]))
	assert.Equal(t, "a, b, c, d, e, f, g, h, i, j, and 1 more", Abbreviate(names))
	assert.Equal(t, "a, b, c, d, e, f, g, h, i, j, and 5 more", AbbreviateFirst(names[:10], 15))
}
