package security

import (
	"crypto/tls"
	"os"
	"slices"
	"testing"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/pki"
	"barnabas/zkstate"
)

func TestChangedStoresAreLoadedOrRefusedOnce(t *testing.T) {
	root, next := pki.Root(t, "root"), pki.Root(t, "next")
	first := root.Issue(t, "broker")
	configs := keyAndTrustStoreConfigs(t, "", first, root)
	configs[ReloadInterval] = "1000"
	s, err := securedManager(t, configs)
	require.NoError(t, err)
	logger, logged := logtest.NewNullLogger()
	s.log = logrus.NewEntry(logger)

	replace := func(config, file string) { require.NoError(t, os.Rename(file, configs[config])) }
	check := func(want pki.Identity, levels ...logrus.Level) {
		t.Helper()
		logged.Reset()
		s.RenewTLS(s.values)
		s.RenewTLS(s.values)
		for _, e := range s.Listeners() {
			assert.Equal(t, want.Chain[0].Raw, currentTLS(e).Certificates[0].Certificate[0], e.Name)
		}
		var got []logrus.Level
		for _, entry := range logged.AllEntries() {
			got = append(got, entry.Level)
		}
		assert.Equal(t, levels, got)
		for _, c := range s.Certificates() {
			assert.Equal(t, slices.Contains(levels, logrus.WarnLevel), c.RefusedStore != "", c.Listener)
		}
	}
	check(first)

	replace("ssl.keystore.location", pki.Write(t, "key.pem", []byte("half a file")))
	check(first, logrus.WarnLevel)
	renewed := root.Issue(t, "broker")
	replace("ssl.keystore.location", renewed.KeyStore(t))
	check(renewed, logrus.InfoLevel, logrus.InfoLevel)

	whole, err := os.ReadFile(configs["ssl.keystore.location"])
	require.NoError(t, err)
	replace("ssl.keystore.location", pki.Write(t, "key.pem", whole[:len(whole)-100]))
	check(renewed, logrus.WarnLevel)
	replace("ssl.keystore.location", pki.Write(t, "key.pem", whole))
	check(renewed)

	// Only the inter-broker listener has a reason to refuse this one.
	foreign := next.Issue(t, "broker")
	replace("ssl.keystore.location", foreign.KeyStore(t))
	check(renewed, logrus.WarnLevel)
	replace("ssl.keystore.location", renewed.KeyStore(t))
	replace("ssl.truststore.location", pki.TrustStore(t, root, next))
	check(renewed, logrus.InfoLevel, logrus.InfoLevel)
	replace("ssl.keystore.location", foreign.KeyStore(t))
	check(foreign, logrus.InfoLevel, logrus.InfoLevel)

	v, err := overridden(s.values, zkstate.EntityConfig{"listener.name.outside.ssl.enabled.protocols": "TLSv1.3"})
	require.NoError(t, err)
	s.RenewTLS(v)
	assert.EqualValues(t, tls.VersionTLS13, currentTLS(s.Listener("OUTSIDE")).MinVersion, "other dynamic configs still apply")
}
