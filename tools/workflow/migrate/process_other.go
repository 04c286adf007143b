//go:build !linux

package migrate

import (
	"errors"
	"time"
)

func bootTime() (time.Time, error) { return time.Time{}, errors.ErrUnsupported }
