package environment

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDataBesideTheLogDirectoryIsNotLeftBehind(t *testing.T) {
	const (
		inData = " /var/lib/barnabas/data/meta.properties=broker.id=1"
		inLogs = " /var/lib/barnabas/logs/meta.properties=broker.id=1"
	)
	for name, c := range map[string]struct{ dirs, files, refusal, warning string }{
		"a volume of Bitnami's chart":   {dirs: "logs", files: inData, refusal: "install with brokers.logDirectory=data"},
		"a volume of Barnabas's chart":  {dirs: "data", files: inLogs, refusal: "/var/lib/barnabas/logs has data of this broker"},
		"both, and logs is used":        {dirs: "logs", files: inData + inLogs, warning: "/var/lib/barnabas/data also has data"},
		"both, and data is used":        {dirs: "data", files: inData + inLogs, warning: "/var/lib/barnabas/logs also has data"},
		"the right directory":           {dirs: "data", files: inData},
		"an added directory":            {dirs: "logs,/var/lib/barnabas/data", files: inData},
		"another broker's data":         {dirs: "logs", files: " /var/lib/barnabas/data/meta.properties=broker.id=2"},
		"data that names no broker":     {dirs: "logs", files: " /var/lib/barnabas/data/meta.properties=version=0"},
		"a directory with other things": {dirs: "logs", files: " /var/lib/barnabas/data/report-1=x"},
	} {
		for _, style := range []string{"cp-kafka", "bitnami"} {
			t.Run(name+"/"+style, func(t *testing.T) {
				h := host("BARNABAS_IMAGE_STYLE="+style,
					"/etc/server.properties=zookeeper.connect=z:2181|listeners=PLAINTEXT://a:9092|log.dirs=/var/lib/barnabas/"+c.dirs+c.files)
				h.ConfigFile = "/etc/server.properties"
				h.Overrides = []string{"broker.id=1"}
				b, err := ReadBroker(h)
				if c.refusal != "" {
					assert.ErrorContains(t, err, c.refusal)
					return
				}
				require.NoError(t, err)
				if c.warning == "" {
					assert.Empty(t, b.Warnings)
				}
				assert.Contains(t, strings.Join(b.Warnings, "\n"), c.warning)
			})
		}
	}
}
