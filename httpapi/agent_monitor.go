package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"lictor/internal/acl"
)

// Monitor subscribes to the agent's log. It delivers one message per line until cancel is called.
type Monitor func(level string, json bool) (lines <-chan []byte, cancel func(), err error)

var logLevels = []string{"trace", "debug", "info", "warn", "err", "error"}

// monitor handles GET /v1/agent/monitor, with ?loglevel and ?logjson.
func (h agentHandler) monitor(w http.ResponseWriter, r *http.Request) (any, error) {
	ctx, release, err := h.authorizeStream(r, acl.Agent, h.Node, acl.Read)
	if err != nil {
		return nil, err
	}
	defer release()
	q := parameters(r)
	level := strings.ToLower(q.Get("loglevel"))
	if level == "" {
		level = "info"
	}
	if !slices.Contains(logLevels, level) {
		return nil, badRequest("Unknown log level: " + q.Get("loglevel"))
	}
	lines, cancel, err := h.Monitor(level, q.Has("logjson"))
	if err != nil {
		return nil, err
	}
	defer cancel()
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(http.StatusOK)
	controller := http.NewResponseController(w)
	controller.Flush()
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				return written, nil
			}
			if _, err := w.Write(line); err != nil {
				return written, nil
			}
			if err := controller.Flush(); err != nil {
				return written, nil
			}
		case <-ctx.Done():
			return written, nil
		case <-h.Shutdown:
			return written, nil
		}
	}
}
