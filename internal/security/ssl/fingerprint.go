package ssl

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"

	"barnabas/config/textfile"
)

var storeConfigs = []string{
	"ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password", "ssl.key.password",
	"ssl.keystore.key", "ssl.keystore.certificate.chain",
	"ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates",
}

// A Fingerprint identifies a key store and a trust store by their configs and their files' content.
type Fingerprint [sha256.Size]byte

// Fingerprint reads the stores' files. It compares content, because a file that Kubernetes or a
// copy has replaced may have the same size and modification time. A pipe is not read.
func (of Settings) Fingerprint() Fingerprint {
	hash := sha256.New()
	for _, name := range storeConfigs {
		value := of(name)
		fmt.Fprintf(hash, "%q", value)
		if !strings.HasSuffix(name, ".location") {
			continue
		}
		fmt.Fprintf(hash, "%x", sha256.Sum256(regularFile(value, textfile.KeyStore.ReadBytes)))
	}
	return Fingerprint(hash.Sum(nil))
}

// regularFile returns nothing for a pipe, which cannot be read again, or for an unreadable file. Loading the
// store reports that error.
func regularFile(path string, read func(string) ([]byte, error)) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	content, _ := read(path)
	return content
}
