//go:build !linux && !darwin

package scrub

import "barnabas/internal/storage/commitlog"

func uncached(f sizedFile) commitlog.ScrubFile { return f }
