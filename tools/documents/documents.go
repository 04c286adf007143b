// Package documents has the JSON documents that both the native commands (-o json) and the console
// (/api/v1) return. They are an interface: fields keep their names and meaning as long as Version
// stays, and an unknown value is null. Fields that JSON omits are for the commands' tables.
package documents

import "time"

// Version is the version of all documents. It increases when a field is removed or changes meaning.
const Version = 1

// Known returns nil for a negative number, which stands for unknown.
func Known(n int64) *int64 {
	if n < 0 {
		return nil
	}
	return &n
}

// KnownSeconds returns nil for a negative duration, which stands for unknown.
func KnownSeconds(d time.Duration) *int64 {
	if d < 0 {
		return nil
	}
	return new(int64(d.Seconds()))
}

// UnlessEmpty returns nil for an empty string.
func UnlessEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// List replaces a nil slice, which JSON would encode as null, with an empty one.
func List[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
