package kerberos

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"

	"barnabas/config/textfile"
)

// keytabFile is a keytab file. It is read again when the file changes, since keys are rotated while
// the process runs.
type keytabFile struct {
	file string

	mu      sync.Mutex
	table   *keytab.Keytab
	modTime time.Time
	size    int64
}

// read returns the current keys. If the file is missing or unreadable, it returns the previous
// keys.
func (k *keytabFile) read() (*keytab.Keytab, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	info, err := os.Stat(k.file)
	if err == nil && (k.table == nil || !info.ModTime().Equal(k.modTime) || info.Size() != k.size) {
		var table *keytab.Keytab
		if table, err = load(k.file); err == nil {
			k.table, k.modTime, k.size = table, info.ModTime(), info.Size()
		}
	}
	if k.table == nil {
		return nil, err
	}
	return k.table, nil
}

func load(file string) (*keytab.Keytab, error) {
	data, err := textfile.Kerberos.ReadBytes(file)
	if err != nil {
		return nil, err
	}
	table := new(keytab.Keytab)
	if withPanicAsError(func() error { return table.Unmarshal(data) }) != nil {
		// the library's error would quote the file's content
		return nil, fmt.Errorf("%s is not a keytab", file)
	}
	return table, nil
}

// check returns an error unless the keytab has a supported key for the principal.
func (k *keytabFile) check(n Name) error {
	table, err := k.read()
	if err != nil {
		return err
	}
	others := map[string]bool{}
	old := false
	var known []string
	for _, e := range table.Entries {
		if name := e.Principal.String(); name != n.String() {
			if !others[name] {
				others[name], known = true, append(known, name)
			}
		} else if isSupportedType(e.Key.KeyType) {
			return nil
		} else {
			old = true
		}
	}
	if old {
		return fmt.Errorf("%s: %s has only DES or RC4 keys; only AES is supported", k.file, n)
	}
	return fmt.Errorf("%s has no key for %s; it has keys for %s", k.file, n, strings.Join(known, ", "))
}
