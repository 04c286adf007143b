package clients

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
)

// Text converts an id to the form in which brokers report it.
func Text(id string) string { return extension.ClientText(id) }

// IDText is the client id for display.
func (c *Client) IDText() string { return cmp.Or(c.ID, "(no id)") }

// PrincipalText is the principal for display.
func (c *Client) PrincipalText() string { return principalText(c.Principal) }

func principalText(principal string) string { return cmp.Or(principal, "unauthenticated") }

// OriginText names a principal on a host.
func OriginText(o extension.Origin) string { return principalText(o.Principal) + " from " + o.Host }

// Name names the client in a sentence.
func (c *Client) Name() string { return c.IDText() + " (" + OriginText(c.Origin) + ")" }

// SoftwareText is the library and its version. Clients from before Kafka 2.4 do not name them.
func (c *Client) SoftwareText() string {
	if c.Software != "" && c.Version == "unknown" { // what libraries send that do not know their version
		return c.Software
	}
	return cmp.Or(strings.TrimSpace(c.Software+" "+c.Version), "unknown")
}

// Writes lists the topics that the client has written.
func (c *Client) Writes() []string {
	return c.topicsWith(func(t extension.ClientTopic) Age { return t.Written })
}

// Reads lists the topics that the client has read.
func (c *Client) Reads() []string {
	return c.topicsWith(func(t extension.ClientTopic) Age { return t.Read })
}

func (c *Client) topicsWith(last func(extension.ClientTopic) Age) []string {
	names := []string{}
	for _, t := range c.Topics {
		if last(t) != extension.Never {
			names = append(names, t.Topic)
		}
	}
	return names
}

// APIName is the name of an API key.
func APIName(key int16) string { return kmsg.NameForKey(key) }

// ErrorName is Kafka's name of an error code.
func ErrorName(code int16) string {
	if known := kerr.TypedErrorForCode(code); known != nil && known.Code == code {
		return known.Message
	}
	return fmt.Sprintf("error %d", code)
}

// Ago is an age for display.
func Ago(a Age) string {
	if a < 0 {
		return "-"
	}
	return phrase.Span(a.Duration()) + " ago"
}

// EpisodeText describes a series of failed logins, denials or throttled requests.
func EpisodeText(e *extension.Episode) string { return timesText(e) + ": " + e.Detail }

func timesText(e *extension.Episode) string {
	if e.Count == 1 {
		return "once, " + Ago(e.Last)
	}
	return fmt.Sprintf("%d times in %s, last %s", e.Count, phrase.Span(max((e.First-e.Last).Duration(), time.Second)), Ago(e.Last))
}
