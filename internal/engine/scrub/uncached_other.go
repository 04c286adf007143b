//go:build !linux && !darwin

package scrub

import "barnabas/broker/commitlog"

func uncached(f sizedFile) commitlog.ScrubFile { return f }
