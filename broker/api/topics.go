package api

import (
	"barnabas/internal/base/topicref"
)

const (
	offsetsTopic      = topicref.Offsets
	transactionsTopic = topicref.Transactions
)

const maxTopicName = 249

// validTopicName applies Kafka's rule: a name has 1 to 249 letters, digits, '.', '_' and '-', and
// is neither "." nor "..".
func validTopicName(name string) bool {
	if name == "" || name == "." || name == ".." || len(name) > maxTopicName {
		return false
	}
	for i := 0; i < len(name); i++ {
		switch b := name[i]; {
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', b == '.', b == '_', b == '-':
		default:
			return false
		}
	}
	return true
}

func stringOrEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
