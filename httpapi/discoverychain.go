package httpapi

import (
	"net/http"
	"strings"

	"lictor/internal/mesh/discoverychain"
)

// discoveryChain handles GET and POST /v1/discovery-chain/SERVICE, with ?compile-dc. A POST body holds overrides.
func (h configEntryHandler) discoveryChain(w http.ResponseWriter, r *http.Request) (any, error) {
	args := discoverychain.Request{Service: strings.TrimPrefix(r.URL.Path, "/v1/discovery-chain/")}
	if args.Service == "" {
		return nil, badRequest("Missing chain name")
	}
	args.Datacenter = parameters(r).Get("compile-dc")
	if r.Method == http.MethodPost {
		form, err := decodeForm(r)
		if err != nil {
			return nil, err
		}
		if err := args.Override(form); err != nil {
			return nil, badRequest("Request decoding failed: " + err.Error())
		}
	}
	markCacheable(w, r)
	return serveCatalogQuery(h.Server, w, r, discoverychain.Query, args)
}
