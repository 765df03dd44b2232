package httpapi

import (
	"net/http"
	"net/http/pprof"

	"lictor/internal/acl"
)

// profiles serves /debug/pprof/ to those who may read what operators may, and without ACLs only if the rules in force say so.
func (s *Server) profiles() {
	for path, handler := range map[string]http.HandlerFunc{
		"/debug/pprof/":        pprof.Index,
		"/debug/pprof/cmdline": pprof.Cmdline,
		"/debug/pprof/profile": pprof.Profile,
		"/debug/pprof/symbol":  pprof.Symbol,
		"/debug/pprof/trace":   pprof.Trace,
	} {
		s.mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			if !s.ACLs && !s.guard.Load().profiles {
				s.home(w, r)
				return
			}
			if err := s.require(r, acl.Operator, "", acl.Read); err != nil {
				s.fail(w, r, err)
				return
			}
			handler(w, r)
		})
	}
}
