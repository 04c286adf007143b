package extension

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tag is the number of the tagged field. Kafka numbers its own from 0.
const Tag = 0x4253

// Limits of the messages. A Status at these limits is smaller than maxResponse, without Tiering.
const (
	MaxRanges   = 1000
	MaxFailures = 20

	maxText     = 1024
	maxID       = 64
	maxTopic    = 249
	maxRequest  = 4 << 10
	maxResponse = 16 << 20
)

// Message is a Query, Status, Liveness, Clients, Command or CommandResult.
type Message interface {
	limit() int
	check() error
}

// Put sets the tagged field.
func Put(tags *kmsg.Tags, m Message) {
	data, _ := json.Marshal(m) // strings, numbers and booleans only
	tags.Set(Tag, data)
}

// Get reads the tagged field into m, and reports whether it is there.
func Get(tags *kmsg.Tags, m Message) (found bool, err error) {
	var data []byte
	tags.Each(func(tag uint32, value []byte) {
		if tag == Tag {
			data, found = value, true
		}
	})
	if !found {
		return false, nil
	}
	if len(data) > m.limit() {
		err = fmt.Errorf("%d bytes, and the limit is %d", len(data), m.limit())
	} else if err = json.Unmarshal(data, m); err == nil {
		err = m.check()
	}
	if err != nil {
		return true, fmt.Errorf("invalid tagged field %d: %w", Tag, err)
	}
	return true, nil
}

// Clip shortens a file name or an error's text to the limit of a message.
func Clip(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "..."
}

func (*Query) limit() int         { return maxRequest }
func (*Command) limit() int       { return maxRequest }
func (*Status) limit() int        { return 4 * maxResponse }
func (*CommandResult) limit() int { return maxResponse }

func (s Scope) check() error {
	switch {
	case len(s.Topic) > maxTopic:
		return fmt.Errorf("the topic name has more than %d bytes", maxTopic)
	case s.Partition != nil && s.Topic == "":
		return errors.New("a partition needs a topic")
	case s.Partition != nil && *s.Partition < 0:
		return fmt.Errorf("partition %d is negative", *s.Partition)
	}
	return nil
}

func checkID(id string) error {
	if len(id) > maxID {
		return fmt.Errorf("the scrub id has more than %d bytes", maxID)
	}
	return nil
}

func (q *Query) check() error { return errors.Join(q.Scope.check(), checkID(q.Job), q.Clients.check()) }

func (c *Command) check() error {
	switch {
	case c.Scrub != nil && c.Cancel == "" && c.Skip == nil:
		if c.Scrub.ID == "" || c.Scrub.Rate < 0 {
			return errors.New("a scrub needs an id, and a rate that is not negative")
		}
		return errors.Join(c.Scrub.check(), checkID(c.Scrub.ID))
	case c.Scrub == nil && c.Cancel != "" && c.Skip == nil:
		return checkID(c.Cancel)
	case c.Scrub == nil && c.Cancel == "" && c.Skip != nil:
		if c.Skip.From < 0 || c.Skip.To <= c.Skip.From {
			return fmt.Errorf("offsets %d up to %d are not a range", c.Skip.From, c.Skip.To)
		}
		return Scope{c.Skip.Topic, &c.Skip.Partition}.check()
	}
	return errors.New("exactly one of scrub, cancel and skip is required")
}

func (s *Status) check() error {
	switch {
	case len(s.Ranges) > MaxRanges || len(s.Ranges) > s.Unrepaired:
		return fmt.Errorf("%d of %d ranges are listed, and the limit is %d", len(s.Ranges), s.Unrepaired, MaxRanges)
	case s.PeriodMs <= 0 || s.MaxRate <= 0:
		return errors.New("the scrubber's period and rate must be positive")
	}
	return s.Tiering.check()
}

func (*CommandResult) check() error { return nil }
