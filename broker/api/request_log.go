package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// loggedRequest is one line of kafka.request.logger. Fields that Kafka also logs have Kafka's
// names. From the request body it takes only the topics and the group, so no record, password or
// token is logged.
type loggedRequest struct {
	log *logrus.Entry

	Header struct {
		Key           int16  `json:"requestApiKey"`
		Version       int16  `json:"requestApiVersion"`
		CorrelationID int32  `json:"correlationId"`
		ClientID      string `json:"clientId"`
		Name          string `json:"requestApiKeyName"`
	} `json:"requestHeader"`
	Topics        []string `json:"topics,omitempty"`
	Group         string   `json:"groupId,omitempty"`
	RequestBytes  int      `json:"requestBytes"`
	ResponseBytes int64    `json:"responseBytes"`
	Connection    string   `json:"connection"`
	TotalTimeMs   float64  `json:"totalTimeMs"`
	Protocol      string   `json:"securityProtocol"`
	Principal     string   `json:"principal"`
	Listener      string   `json:"listener"`
	Client        struct {
		Name    string `json:"softwareName"`
		Version string `json:"softwareVersion"`
	} `json:"clientInformation"`
}

// maxLoggedTopics bounds the topics in one log line, since a follower's first fetch names every
// topic.
const maxLoggedTopics = 100

// beginRequestLog starts a request's log line. It copies the fields that only the connection's
// goroutine may read.
func (c *call) beginRequestLog(log *logrus.Entry, req kmsg.Request) {
	l := &loggedRequest{log: log, RequestBytes: len(c.Frame), Protocol: c.Conn.SecurityProtocol, Listener: c.Conn.Listener}
	l.Header.Key, l.Header.Version, l.Header.CorrelationID = c.header.Key, c.header.Version, c.header.CorrelationID
	l.Header.ClientID, l.Header.Name = c.clientID(), apiConstant(c.header.Key)
	l.Connection = fmt.Sprintf("%v-%v", c.Conn.Local, c.Conn.Remote)
	l.Principal = principalOf(c.Conn).String()
	l.Client.Name, l.Client.Version = c.Conn.ClientSoftwareName, c.Conn.ClientSoftwareVersion

	body := reflect.ValueOf(req).Elem()
	l.Group = cmp.Or(textOf(body.FieldByName("Group")), textOf(body.FieldByName("GroupID")))
	for _, field := range []string{"Topics", "TopicNames"} {
		topics := body.FieldByName(field)
		for i := 0; topics.Kind() == reflect.Slice && i < min(topics.Len(), maxLoggedTopics); i++ {
			topic := topics.Index(i)
			if topic.Kind() == reflect.Struct {
				topic = topic.FieldByName("Topic")
			}
			if name := textOf(topic); name != "" && !slices.Contains(l.Topics, name) {
				l.Topics = append(l.Topics, name)
			}
		}
	}
	c.logged = l
}

// textOf returns the text of a string or *string value, and "" for any other value.
func textOf(v reflect.Value) string {
	v = reflect.Indirect(v)
	if v.Kind() == reflect.String {
		return v.String()
	}
	return ""
}

// apiConstant returns an API's name in Kafka's ApiKeys, such as LEADER_AND_ISR.
func apiConstant(key int16) string {
	name := strings.NewReplacer("ACLs", "Acls", "IDs", "Ids").Replace(kmsg.NameForKey(key))
	var words strings.Builder
	for i, r := range name {
		wordEnds := i > 0 && unicode.IsLower(rune(name[i-1]))
		acronymEnds := i > 0 && i+1 < len(name) && unicode.IsLower(rune(name[i+1]))
		if unicode.IsUpper(r) && (wordEnds || acronymEnds) {
			words.WriteByte('_')
		}
		words.WriteRune(unicode.ToUpper(r))
	}
	return words.String()
}

func (c *call) endRequestLog(responseBytes int64) {
	l := c.logged
	l.ResponseBytes, l.TotalTimeMs = responseBytes, float64(time.Since(c.Received).Microseconds())/1000
	line, _ := json.Marshal(l) // cannot fail: l has only strings and finite numbers
	l.log.Debugf("Completed request:%s", line)
}
