package textfile

import "fmt"

// Limit is the largest size of one kind of input. docs/reference/inputs.md lists the limits for users.
type Limit struct {
	kind  string
	bytes int
}

// The size limits.
var (
	Config   = Limit{"a config file", 8 << 20}
	YAML     = Limit{"a YAML config file", 4 << 20}
	Secret   = Limit{"a secret", 1 << 20}
	Users    = Limit{"a users file", 1 << 20}
	Plan     = Limit{"a JSON file of partitions or topics", 64 << 20}
	Offsets  = Limit{"a CSV file of offsets", 32 << 20}
	Payloads = Limit{"a payload file", 1 << 30}
	Record   = Limit{"a record", 64 << 20}
	Command  = Limit{"a shell command", 4 << 20}
	KeyStore = Limit{"a key store", 16 << 20}
	Kerberos = Limit{"a keytab or ticket cache", 16 << 20}
	Krb5Conf = Limit{"a Kerberos config", 1 << 20}
	OAuth    = Limit{"an OAuth token or key set", 1 << 20}
	Password = Limit{"a password", 1 << 10}
)

const (
	// MaxDepth is how deeply the lists and objects of JSON and YAML may be nested.
	MaxDepth = 100
	// MaxYAMLValues and MaxYAMLBytes bound a YAML file after aliases are expanded and nested keys
	// are joined, either of which can multiply its size.
	MaxYAMLValues = 250_000
	MaxYAMLBytes  = 16 << 20
	// MaxHeaders bounds the headers of a Record. A header takes far more memory than its text.
	MaxHeaders = 1_000_000
)

// Bytes returns the limit.
func (l Limit) Bytes() int { return l.bytes }

// String returns the limit with its unit.
func (l Limit) String() string {
	switch {
	case l.bytes >= 1<<30:
		return fmt.Sprintf("%d GiB", l.bytes>>30)
	case l.bytes >= 1<<20:
		return fmt.Sprintf("%d MiB", l.bytes>>20)
	}
	return fmt.Sprintf("%d KiB", l.bytes>>10)
}

func (l Limit) exceeded(what string) error {
	return fmt.Errorf("%s is larger than %v, the limit for %s", what, l, l.kind)
}
