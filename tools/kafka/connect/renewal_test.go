package connect

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/pki"
)

func TestAClientKeepsItsCertificateUntilTheNewOneIsUsable(t *testing.T) {
	root := pki.Root(t, "root")
	first, renewed := root.Issue(t, "console"), root.Issue(t, "console")
	file := first.KeyStore(t)
	props := map[string]string{"security.protocol": "SSL", "ssl.keystore.type": "PEM", "ssl.keystore.location": file}
	var warnings []error
	r := &renewingTLS{unresolved: props, props: props, warn: func(err error) { warnings = append(warnings, err) }}
	presented := func() []byte { return r.configFor("broker:9092").Certificates[0].Certificate[0] }
	assert.Equal(t, first.Chain[0].Raw, presented())

	require.NoError(t, os.WriteFile(file, []byte("half a file"), 0o600))
	assert.Equal(t, first.Chain[0].Raw, presented())
	assert.Equal(t, first.Chain[0].Raw, presented())
	require.Len(t, warnings, 1)
	assert.ErrorContains(t, warnings[0], "ssl.keystore.location")

	require.NoError(t, os.Rename(renewed.KeyStore(t), file))
	assert.Equal(t, renewed.Chain[0].Raw, presented())
}
