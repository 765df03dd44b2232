package proxy

import (
	"cmp"
	"errors"
	"fmt"

	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/httprule"
)

// A policy authorizes inbound connections and requests. The zero policy denies all.
type policy struct {
	service            string
	rules              map[string]*sourceRule // by source; "*" covers all others
	denyAll            error                  // set if a restriction cannot be enforced
	normalization      configentry.Normalization
	sanitizeClientCert bool     // the mesh entry's SanitizeXForwardedClientCert
	warnings           []string // what intentions deny because it cannot be enforced
}

// authorize returns the reason to deny a request, or nil. The request must be normalized, and is nil for a TCP connection.
func (p policy) authorize(source, destination string, r *httprule.Request) error {
	if p.denyAll != nil {
		return p.denyAll
	}
	rule := p.rules[source]
	if rule == nil {
		rule = p.rules["*"]
	}
	switch {
	case rule == nil || destination != p.service:
		return fmt.Errorf("the proxy no longer accepts connections for %s", destination)
	case rule.permissions == nil:
		return rule.denial
	case r == nil:
		return fmt.Errorf("the built-in proxy cannot enforce the L7 %s on a TCP connection: set the protocol to http, http2 or grpc", rule.name)
	}
	if err := rule.permissions.Authorize(r, p.normalization, rule.denial); err != nil {
		return fmt.Errorf("denied by %s: %w", rule.name, err)
	}
	return nil
}

// meshEntry is the part of the mesh config entry that the proxy uses.
type meshEntry struct {
	TLS  struct{ Incoming, Outgoing tlsSettings }
	HTTP struct {
		SanitizeXForwardedClientCert bool
		Incoming                     struct{ RequestNormalization configentry.Normalization }
	}
}

func meshQuery() query[meshEntry] {
	return query[meshEntry]{path: "/v1/config/mesh/mesh", optional: true}
}

func loadPolicy(w *watchSet, s *Settings) (policy, error) {
	name := s.DestinationServiceName
	intentions, matchErr := intentionsQuery(w.client, name).latest(w)
	// An entry can require a JWT without listing any source, and then yields no intentions.
	entry, entryErr := query[struct{ JWT *configentry.JWTRequirement }]{path: "/v1/config/service-intentions/" + name, optional: true}.latest(w)
	mesh, meshErr := meshQuery().latest(w)
	if err := errors.Join(matchErr, entryErr, meshErr); err != nil {
		return policy{}, err
	}
	p := newPolicy(s, intentions, entry.JWT)
	p.normalization, p.sanitizeClientCert = mesh.HTTP.Incoming.RequestNormalization, mesh.HTTP.SanitizeXForwardedClientCert
	return p, nil
}

// newPolicy combines a proxy's settings, its compiled intentions and the top-level JWT of its service-intentions entry.
func newPolicy(s *Settings, intentions *intentionSet, jwt *configentry.JWTRequirement) policy {
	name := s.DestinationServiceName
	p := policy{service: name, rules: intentions.rules, warnings: intentions.warnings}
	switch {
	case httprule.RequiresJWT(jwt):
		p.denyAll = needsEnvoy("the JWT requirement of " + name)
	case s.Config.EnvoyPublicListenerJSON != "":
		p.denyAll = needsEnvoy("envoy_public_listener_json")
	case s.Config.EnvoyLocalClusterJSON != "":
		p.denyAll = needsEnvoy("envoy_local_cluster_json")
	default:
		p.denyAll = cmp.Or(checkExtensions(s.EnvoyExtensions, "inbound"),
			s.Config.mistyped.require("bind_address", "local_service_address", "envoy_public_listener_json", "envoy_local_cluster_json"))
	}
	return p
}
