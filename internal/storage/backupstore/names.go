package backupstore

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/host/objectstore"
)

// NumberOf returns the number with which a name begins, or 0.
func NumberOf(name string) int64 {
	text, _, _ := strings.Cut(name, "-")
	number, _ := strconv.ParseInt(text, 10, 64)
	return number
}

func (s *Store) list(ctx context.Context, folder, after string, limit int) (names []string, err error) {
	err = s.retry(ctx, folder, func() (err error) {
		names, err = s.Objects.Names(ctx, s.prefix+folder, after, limit)
		return err
	})
	return names, err
}

// Names returns the names of a folder's finished objects, sorted.
func (s *Store) Names(ctx context.Context, folder string) ([]string, error) {
	return s.namesAfter(ctx, folder, "", math.MaxInt)
}

// namesAfter returns a listing only after it has got the same twice, since a listing has no checksum.
func (s *Store) namesAfter(ctx context.Context, folder, after string, limit int) ([]string, error) {
	var seen [][]string
	for range 4 * attempts {
		names, err := s.list(ctx, folder, after, limit)
		if err != nil || slices.ContainsFunc(seen, func(before []string) bool { return slices.Equal(before, names) }) {
			return names, err
		}
		seen = append(seen, names)
	}
	return nil, fmt.Errorf("%s: no two listings agree", folder)
}

// lastName returns the last valid name in a folder of numbered objects, or "". Stores list only forwards,
// and a locked bucket keeps every state, so it bisects the numbers of a long listing.
func (s *Store) lastName(ctx context.Context, folder string, valid func(string) bool) (string, error) {
	last := func(names []string) string {
		for _, name := range slices.Backward(names) {
			if valid(name) {
				return name
			}
		}
		return ""
	}
	names, err := s.namesAfter(ctx, folder, "", objectstore.PageSize)
	if err != nil || len(names) < objectstore.PageSize {
		return last(names), err
	}
	low, high := NumberOf(last(names)), int64(NoEnd)
	for stride := int64(64 * objectstore.PageSize); high-low > objectstore.PageSize; {
		probe := low + min(stride, (high-low)/2)
		if names, err = s.list(ctx, folder, digits(probe), 1); err != nil {
			return "", err
		} else if NumberOf(last(names)) >= probe {
			low, stride = probe, min(2*stride, 1<<40)
		} else {
			high = probe
		}
	}
	names, err = s.namesAfter(ctx, folder, digits(low-1), math.MaxInt)
	return last(names), err
}
