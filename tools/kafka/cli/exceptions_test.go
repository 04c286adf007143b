package cli

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The file has the code and the exception class of each value of Kafka 3.9.1's enum Errors.
func TestEveryErrorCodeHasKafkasExceptionClass(t *testing.T) {
	table, err := os.ReadFile("testdata/exceptions-3.9.1.txt")
	require.NoError(t, err)
	require.NotEmpty(t, table)
	for line := range strings.Lines(string(table)) {
		number, class, _ := strings.Cut(strings.TrimSpace(line), " ")
		code, err := strconv.ParseInt(number, 10, 16)
		require.NoError(t, err)
		assert.Equal(t, class, ExceptionClass(kerr.ErrorForCode(int16(code))))
	}
}
