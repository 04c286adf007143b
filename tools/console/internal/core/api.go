package core

import (
	"context"
	"encoding/json"
	"net/http"

	"barnabas/tools/cluster"
)

// apiFault is the body of an error response.
type apiFault struct {
	Version     int    `json:"version"`
	Error       string `json:"error"`
	Unreachable bool   `json:"unreachable"`
}

func (c *Console) serveAPI(serve func(ctx context.Context, c *Console) (any, int, error)) handlerFunc {
	return func(w http.ResponseWriter, r *http.Request, _ User) {
		document, code, err := serve(r.Context(), c)
		if err != nil {
			document, code = apiFault{1, err.Error(), cluster.IsUnreachable(err)}, StatusOf(err)
		}
		text, err := json.MarshalIndent(document, "", "  ")
		if err != nil {
			Plain(w, http.StatusInternalServerError, "could not encode the response")
			return
		}
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		w.WriteHeader(code)
		_, _ = w.Write(append(text, '\n')) // fails only if the client has disconnected
	}
}
