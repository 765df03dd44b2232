package httpapi

import (
	"net/http"
	"strings"

	"lictor/internal/mesh/configentry"
)

// discoveryChain answers GET and POST /v1/discovery-chain/SERVICE, with ?compile-dc. What is to be different from the
// entries is in the body of a POST.
func (s *Server) discoveryChain(w http.ResponseWriter, r *http.Request) (any, error) {
	ask := configentry.CompileChain{Service: strings.TrimPrefix(r.URL.Path, "/v1/discovery-chain/")}
	if ask.Service == "" {
		return nil, badRequest("Missing chain name")
	}
	ask.Datacenter = parameters(r).Get("compile-dc")
	if r.Method == http.MethodPost {
		form, err := readForm(r)
		if err != nil {
			return nil, err
		}
		if err := ask.Override(form); err != nil {
			return nil, badRequest("Request decoding failed: " + err.Error())
		}
	}
	s.cached.note(w, r, ask)
	return answerCatalog(s, w, r, configentry.ChainQuery, ask)
}
