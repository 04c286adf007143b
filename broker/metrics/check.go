package metrics

import (
	"fmt"
	"net/http"
)

// Check responds to GET path with 200 if check returns nil, and otherwise with 503 and the error.
func (s *Server) Check(path string, check func() error) {
	s.http.Handler.(*http.ServeMux).HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
		if err := check(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
}
