// Package faults delays the requests of clients, fails them, or loses their responses. It is for
// testing applications, and only the brokers of package localcluster have it.
package faults

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

// Rule says which requests are hit, and what happens to them.
type Rule struct {
	API    string // Kafka's name, such as Produce, in any case
	Topic  string // "": any
	Broker int    // 0: any
	Count  int    // 0: until it is removed

	Delay        time.Duration // before anything else happens
	Error        string        // the name or number of an error code; the request is not applied
	LoseResponse bool          // the request is applied, and its connection closed
}

// parse validates a rule, and returns its API and error code.
func (r Rule) parse(brokers int) (key kmsg.Key, code int16, err error) {
	at := slices.IndexFunc(apis.Table, func(api apis.API) bool { return strings.EqualFold(api.Name, r.API) })
	if at < 0 {
		return 0, 0, fmt.Errorf("unknown API %.100q; use a name of Kafka's protocol, such as Produce, Fetch or OffsetCommit", r.API)
	}
	key = kmsg.Key(apis.Table[at].Key)
	switch {
	case apis.Table[at].Sender != apis.Client: // the SASL exchange precedes the faults
		err = fmt.Errorf("%s cannot have a fault: only the requests of authenticated clients can", r.API)
	case r.Topic != "" && !slices.Contains(failByTopic, key) && !slices.Contains(failWithTopic, key):
		err = fmt.Errorf("%s requests cannot be chosen by topic; leave the topic out", r.API)
	case r.Broker < 0 || r.Broker > brokers:
		err = fmt.Errorf("there is no broker %d; the ids are 1 to %d", r.Broker, brokers)
	case r.Count < 0 || r.Delay < 0:
		err = errors.New("the count and the delay of a fault cannot be negative")
	case r.Delay == 0 && r.Error == "" && !r.LoseResponse:
		err = errors.New("a fault needs a delay, an error or a lost response")
	case r.Error != "" && r.LoseResponse:
		err = errors.New("a fault can have an error or a lost response, not both")
	case r.Error != "":
		code, err = parseError(r.Error)
	}
	return key, code, err
}

// renamed has Kafka's present names of the errors that kerr knows by older ones.
var renamed = map[string]*kerr.Error{"NOT_LEADER_OR_FOLLOWER": kerr.NotLeaderForPartition}

func parseError(text string) (int16, error) {
	if code, err := strconv.ParseInt(text, 10, 16); err == nil && code != 0 {
		return int16(code), nil
	}
	name := strings.ToUpper(text)
	if e := renamed[name]; e != nil {
		return e.Code, nil
	}
	const aboveAllCodes = 256
	for code := int16(-1); code < aboveAllCodes; code++ {
		if e := kerr.TypedErrorForCode(code); e != nil && e.Message == name {
			return e.Code, nil
		}
	}
	return 0, fmt.Errorf("unknown error %.100q; use a name of Kafka's protocol, such as NOT_ENOUGH_REPLICAS, or its number", text)
}
