package history

import (
	"encoding/json"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
)

// Event is a change in the cluster, or an action of a user.
type Event struct {
	At   time.Time `json:"time"`
	Kind string    `json:"kind"` // cluster, disk, zookeeper, broker, controller, isr, leader, topic, group, move, action
	Text string    `json:"text"`
	Bad  bool      `json:"bad,omitempty"`
	User string    `json:"user,omitempty"` // "" for an observed change
	// Audit identifies the entry of a broker's audit log that the event shows.
	Audit string `json:"audit,omitempty"`
}

const maxEventText = 4096

// AddEvents stores events in one transaction.
func (s *Store) AddEvents(events ...Event) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.update(func(tx *bolt.Tx) error {
		b := tx.Bucket(eventsBucket)
		b.FillPercent = 1
		for _, e := range events {
			if len(e.Text) > maxEventText {
				e.Text = strings.ToValidUTF8(e.Text[:maxEventText], "") + "…"
			}
			value, err := json.Marshal(e)
			if err != nil {
				return err
			}
			sequence, err := b.NextSequence()
			if err != nil {
				return err
			}
			key := pair(uint64(max(e.At.Unix(), 0)), sequence)
			if err := b.Put(key, seal(key, value)); err != nil {
				return err
			}
		}
		return nil
	})
}

// Events returns the newest events in [from, to] that match, newest first. A nil match takes all.
func (s *Store) Events(from, to int64, limit int, match func(Event) bool) (events []Event, err error) {
	err = s.view(func(tx *bolt.Tx) error {
		c := tx.Bucket(eventsBucket).Cursor()
		var k, v []byte
		if after, _ := c.Seek(headerKey(to + 1)); after == nil {
			k, v = c.Last()
		} else {
			k, v = c.Prev()
		}
		for ; k != nil && timeOf(k) >= from && len(events) < limit; k, v = c.Prev() {
			var e Event
			value, err := unseal(k, v)
			if err == nil {
				err = json.Unmarshal(value, &e)
			}
			if err != nil {
				return damaged(err)
			}
			if match == nil || match(e) {
				events = append(events, e)
			}
		}
		return nil
	})
	return events, err
}
