package pasted

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const onePlan = `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}`

func TestTextAfterAPlanIsIgnored(t *testing.T) {
	for _, after := range []string{
		"\n\nSave this to use as the --reassignment-json-file option during rollback\nSuccessfully started partition reassignment for t-0\n",
		"\r\n\r\nProposed partition reassignment configuration\r\n", "\nEOF", "}", "'", "\n${HOME}$ ", "\n❯ ",
	} {
		for _, plan := range []string{onePlan, strings.Replace(onePlan, `"t"`, "“t”", 1)} {
			text, err := Plan([]byte(plan + after))
			require.NoError(t, err, after)
			assert.JSONEq(t, onePlan, string(text), after)
		}
	}
}

func TestARefusedPlanIsExplained(t *testing.T) {
	const current, proposed = "Current partition replica assignment\n", "\n\nProposed partition reassignment configuration\n"
	for text, want := range map[string]string{
		onePlan + proposed + onePlan:           "a second JSON object follows at line 4",
		onePlan + `,{"topic":"u"}]}`:           "a second JSON object follows at line 1",
		current + onePlan + proposed + onePlan: "at lines 2 and 5 between other text, like the whole output of --generate",
		current + onePlan:                      "other text precedes the JSON object of line 2",
	} {
		_, err := Plan([]byte(text))
		assert.ErrorContains(t, err, want)
	}
	text, err := Plan([]byte("{\"partitions\":[\n{\"topic\":\"t\"}\n，{}]}"))
	require.NoError(t, err)
	assert.Contains(t, JSONFault(text), "'，' (U+FF0C, a full-width ',') at line 3")
}
