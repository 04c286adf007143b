package topicref

import "strings"

// AsksToDeleteRemote reports whether a topic's overrides are a request to delete its remote
// segments (KIP-950). Both configs must be there: a missing one may have been lost or forgotten.
func AsksToDeleteRemote(topic string, overrides map[string]string) bool {
	is := func(name, value string) bool { return strings.EqualFold(strings.TrimSpace(overrides[name]), value) }
	return is("remote.storage.enable", "false") && is("remote.log.delete.on.disable", "true") && !OfBrokers(topic)
}
