package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAURLWithCredentialsIsDescribedAsSensitive(t *testing.T) {
	secret, plain := "https://app:hunter2@issuer/token", "https://issuer/token"
	list := withoutURLCredentials([]DescribedSetting{{Value: &secret, Synonyms: []SettingSource{{Value: &secret}}}, {Value: &plain}})
	assert.Equal(t, []DescribedSetting{{Sensitive: true, Synonyms: []SettingSource{{}}}, {Value: &plain}}, list)
}
