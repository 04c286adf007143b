//go:build !linux

package logging

import "io"

func isJournal(io.Writer, string) bool { return false }
