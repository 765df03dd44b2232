package httpapi

import (
	"net/http"
	"strings"

	"lictor/internal/mesh/discoverychain"
)

// discoveryChain handles GET and POST /v1/discovery-chain/SERVICE, with ?compile-dc. A POST body holds overrides.
func (h configEntryHandler) discoveryChain(w http.ResponseWriter, r *http.Request) (any, error) {
	ask := discoverychain.Request{Service: strings.TrimPrefix(r.URL.Path, "/v1/discovery-chain/")}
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
	cacheable(w, r)
	return serveCatalogQuery(h.Server, w, r, discoverychain.Query, ask)
}
