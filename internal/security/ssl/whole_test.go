package ssl

import (
	"encoding/pem"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/pki"
)

func TestAPEMStoreThatIsCutInsideACertificateIsNotWhole(t *testing.T) {
	block := func(name string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pki.Root(t, name).Chain[0].Raw}))
	}
	check := func(text string) error {
		set := map[string]string{"ssl.truststore.type": "pem", "ssl.truststore.certificates": text}
		return Settings(func(name string) string { return set[name] }).CheckWhole()
	}
	first, second := "# the first CA\n"+block("first"), block("second")
	require.NoError(t, check(first))
	require.NoError(t, check(first+second+"# the end"))
	for length := 1; length < len(second)-1; length++ {
		require.ErrorContains(t, check(first+second[:length]), "ssl.truststore.certificates: a PEM block is cut off", length)
	}
}

func TestAPEMStoreWithoutItsTypeIsNamed(t *testing.T) {
	set := map[string]string{"ssl.truststore.location": pki.Root(t, "root").KeyStore(t)}
	_, err := Runtime{}.Client(func(name string) string { return set[name] })
	assert.ErrorContains(t, err, "the file is in PEM format, but the store's type is JKS; set ssl.truststore.type")
}
