package mirroring

import (
	"strings"

	"barnabas/internal/base/hintfile"
	"barnabas/internal/mirrors"
)

// saveCopies updates mirrors.CopiesFile.
func (s *Service) saveCopies() {
	s.saving.Lock()
	defer s.saving.Unlock()
	var text string
	if names := s.mirrored.Load(); names != nil && len(*names) > 0 {
		text = strings.Join(*names, "\n") + "\n"
	}
	err := hintfile.Save(s.cfg.Values.LogDirs(), mirrors.CopiesFile, text)
	if err != nil {
		s.cfg.Log.WithError(err).Warn("Cannot save the names of the mirrored topics, which 'barnabas recover' reports")
	}
}
