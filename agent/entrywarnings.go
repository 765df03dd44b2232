package agent

import (
	"context"
	"net/http"

	"lictor/agent/inprocess"
	"lictor/internal/mesh/configentry"
)

// entryWarnings implements httpapi.Config.EntryWarnings.
func (a *Agent) entryWarnings(caller *http.Request, token string, e *configentry.Entry) []string {
	// The values in the caller's context belong to its request and its connection.
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	stop := context.AfterFunc(caller.Context(), cancel)
	defer stop()
	return a.CheckEntry(ctx, inprocess.Client{Handler: a.http, Token: token, RemoteAddr: caller.RemoteAddr}, e)
}
