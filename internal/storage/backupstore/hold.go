package backupstore

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"
)

const (
	// HoldDuration is how long a restore may be interrupted before its point can expire.
	HoldDuration = 24 * time.Hour
	holdRenewal  = time.Hour
	// releaseTimeout is short, since a hold that stays only delays the expiry of points.
	releaseTimeout = 2 * time.Second
)

// Hold keeps the writer from expiring a point and all later ones. It is for one goroutine.
type Hold struct {
	Point PointName

	key string
	due time.Time
}

// Renew stores the hold unless it has done so recently. It needs write access, unlike the rest of a restore.
func (h *Hold) Renew(ctx context.Context, s *Store) error {
	now := time.Now()
	if now.Before(h.due) {
		return nil
	}
	key := fmt.Sprintf("%s%s-%d-%s", HoldsFolder, digits(h.Point.Number), now.Add(HoldDuration).UnixMilli(), strings.ToLower(rand.Text()[:16]))
	err := s.Put(ctx, key, struct{}{})
	if err == nil {
		h.Release(s)
		h.key, h.due = key, now.Add(holdRenewal)
		return nil
	}
	if h.due = now.Add(time.Minute); IsRefusal(err) {
		h.due = now.Add(holdRenewal)
	}
	return err
}

// Release deletes the hold. If that fails, it runs out.
func (h *Hold) Release(s *Store) {
	if h.key != "" {
		ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
		defer cancel()
		_ = s.Delete(ctx, Entry{Key: h.key})
	}
	h.key, h.due = "", time.Time{}
}

// ParseHold returns the number of the point that a hold's name has, and when the hold runs out.
func ParseHold(name string) (point int64, until time.Time, ok bool) {
	rest, ok := strings.CutPrefix(name, digits(NumberOf(name))+"-")
	return NumberOf(name), time.UnixMilli(NumberOf(rest)), ok
}
