package config

import "regexp"

var (
	secretName     = regexp.MustCompile(`(?i)pas+w(or)?d|passphrase|secret|credential|jaas|^SCRAM-SHA-|[._](token|key|pass|pwd)$`)
	urlCredentials = regexp.MustCompile(`(?i)://([^/\s]*|[^/\s:]*:\S*)@|://\S*[?&][\w.-]*(secret|password|token|key|sig|signature)=`)
)

// IsSecret reports whether a config's value must not be shown: a password, what may be a plug-in's
// secret by its name, or a URL with credentials.
func IsSecret(name, value string) bool {
	if k := LookupBroker(name); k != nil {
		return k.Type == Password || HasURLCredentials(value)
	}
	return secretName.MatchString(name) || HasURLCredentials(value)
}

// HasURLCredentials reports whether text has a URL with a login, or with a secret in its query.
func HasURLCredentials(text string) bool { return urlCredentials.MatchString(text) }
