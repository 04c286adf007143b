package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAPIConstants(t *testing.T) {
	for key, name := range map[int16]string{
		0: "PRODUCE", 4: "LEADER_AND_ISR", 17: "SASL_HANDSHAKE", 18: "API_VERSIONS", 22: "INIT_PRODUCER_ID", 29: "DESCRIBE_ACLS",
		50: "DESCRIBE_USER_SCRAM_CREDENTIALS", 67: "ALLOCATE_PRODUCER_IDS",
	} {
		assert.Equal(t, name, apiConstant(key))
	}
}
