package proxy

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"lictor/cmd/lictor/client"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/intentioncases"
)

// authorizeEndpoint serves /v1/agent/connect/authorize, from which the proxy reads the default policy.
func authorizeEndpoint(c intentioncases.Case) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Target, ClientCertURI string }
		var verdict configentry.Verdict
		err := json.NewDecoder(r.Body).Decode(&request)
		if err == nil {
			verdict, _, err = c.Service.Check(c.Tx, acl.AllowAll(), &configentry.CheckCall{Source: path.Base(request.ClientCertURI), Destination: request.Target})
		}
		if err == nil {
			err = json.NewEncoder(w).Encode(map[string]any{"Authorized": verdict.Allowed, "Reason": verdict.Reason})
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}
}

func TestIntentionCasesInProxy(t *testing.T) {
	const service = intentioncases.Destination
	intentioncases.Run(t, func(t *testing.T, c intentioncases.Case) bool {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		agent := httptest.NewServer(authorizeEndpoint(c))
		defer agent.Close()
		cl, err := client.New(client.Config{Address: agent.URL})
		check(err)
		response, err := json.Marshal(map[string]any{service: c.Intentions})
		check(err)
		var matches map[string][]intention
		check(json.Unmarshal(response, &matches))
		check(intentionsQuery(cl, service).prepare(t.Context(), &matches))
		return policy{service: service, intentions: matches[service]}.authorize(intentioncases.Source, service) == nil
	})
}
