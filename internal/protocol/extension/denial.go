package extension

import "strings"

// Denial is a request that the authorizer has denied, in the words of Kafka's ACL tool. Its text is
// the Detail of an Episode, and so part of the wire format.
type Denial struct {
	Operation string // such as Write
	Resource  string // the type, such as Topic
	Name      string
}

// String returns a text such as "Write on Topic orders".
func (d Denial) String() string { return d.Operation + " on " + d.Resource + " " + d.Name }

// ParseDenial is the inverse of Denial.String. A part that the text lacks is empty.
func ParseDenial(detail string) Denial {
	operation, rest, _ := strings.Cut(detail, " on ")
	resource, name, _ := strings.Cut(rest, " ")
	return Denial{Operation: operation, Resource: resource, Name: name}
}
