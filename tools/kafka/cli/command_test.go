package cli

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/kafka/options"
)

func TestParseErrorsArePrintedInEachToolsStyle(t *testing.T) {
	known := []options.Option{{Name: "bootstrap-server", Arity: options.One, Value: "S", Doc: "Where."}}
	for how, want := range map[parseErrorStyle]string{
		reasonAndHelp: "boostrap-server is not a recognized option\nDid you mean --bootstrap-server?\nOption ",
		AsException:   "Exception in thread \"main\" joptsimple.UnrecognizedOptionException: boostrap-server is not a recognized option\nDid you mean --bootstrap-server?\n",
		OnlyReason:    "boostrap-server is not a recognized option\nDid you mean --bootstrap-server?\n",
	} {
		var out, errs bytes.Buffer
		_, code, over := Command{Options: known, OnParseError: how, Stdout: &out, Stderr: &errs}.Parse([]string{"--boostrap-server", "b"})
		assert.True(t, over)
		assert.Equal(t, 1, code)
		assert.Empty(t, out.String())
		if how == reasonAndHelp {
			assert.Contains(t, errs.String(), want)
		} else {
			assert.Equal(t, want, errs.String())
		}
	}
}
