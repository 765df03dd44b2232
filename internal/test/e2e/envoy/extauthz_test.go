//go:build e2e && linux

package envoy

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// An authzCase names an authorizer by a host in its URI, or else as an upstream.
type authzCase struct{ protocol, host string }

func TestExtAuthzAllowsDeniesAndDies(t *testing.T) {
	forEach(t, map[string]authzCase{
		"http_address": {"http", "127.0.0.1"}, "http_localhost": {"http", "localhost"}, "http_upstream": {"http", ""},
		"grpc_address": {"grpc", "127.0.0.1"}, "grpc_localhost": {"grpc", "localhost"}, "grpc_upstream": {"grpc", ""},
	}, func(t *testing.T, c authzCase) {
		m, a := startMesh(t, options{}), startAuthorizer(t, c.protocol, testport.Reserve(t))
		protocols, to := []protocol{httpRequests()}, map[string]*proxy{}
		if c.protocol == "grpc" {
			protocols = append(protocols, tcpStream())
		}
		target, ups := m.authorizerTarget(a, c.host)
		for _, p := range protocols {
			to[p.service] = m.launchSidecar(instance{service: p.service, upstreams: ups})
		}
		web := m.native("web", to)
		awaitAllowed(t, web, protocols...)
		for _, isRequired := range []bool{false, true} {
			t.Log("Required is", isRequired)
			for _, p := range protocols {
				m.extend(p.service, with(extAuthz(a.config(target), nil), object{"Required": isRequired}))
			}
			if isRequired { // the authorizer is still down
				awaitDenied(t, web, protocols...)
				a.start(t)
			}
			awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)
			awaitDenied(t, web, protocols...)
			a.allows.Store(true)
			awaitAllowed(t, web, protocols...)
			awaitDenied(t, m.native("other", to), protocols...)
			a.stop()
			a.allows.Store(false)
			if isRequired {
				awaitDenied(t, web, protocols...)
			} else {
				awaitAllowed(t, web, protocols...)
			}
		}
	})
}

// authorizerTarget returns the Target of an ext-authz, and the upstreams that it needs. Without a host, it gives the authorizer a sidecar.
func (m *mesh) authorizerTarget(a *authorizer, host string) (target object, needed []object) {
	m.t.Helper()
	if host != "" {
		return object{"URI": fmt.Sprint(host, ":", a.port)}, nil
	}
	m.write("service-defaults", "authz", object{"Protocol": a.protocol})
	m.write("service-intentions", "authz", object{"Sources": allowed("api", "db")})
	m.launchSidecar(instance{service: "authz", port: a.port})
	return object{"Service": object{"Name": "authz"}}, upstreams("authz")
}

func TestExtAuthzCallsTwoLocalAuthorizers(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	all := []*authorizer{startAuthorizer(t, "http", testport.Reserve(t)), startAuthorizer(t, "grpc", testport.Reserve(t))}
	var extensions []object
	for _, a := range all {
		extensions = append(extensions, required(extAuthz(a.config(object{"URI": loopback(a.port)}), nil)))
	}
	m.extend("api", extensions...)
	web := m.native("web", map[string]*proxy{"api": m.startSidecar(instance{service: "api"})})
	for i, a := range all {
		a.allows.Store(true)
		all[1-i].allows.Store(false)
		awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)
	}
	all[0].allows.Store(true)
	awaitAllowed(t, web, httpRequests())
}

// inserted returns a required ext-authz at a position. It passes the payload of a verified JWT to the authorizer.
func (a *authorizer) inserted(location, filter string) object {
	config := with(a.config(object{"URI": loopback(a.port)}), object{"MetadataContextNamespaces": []string{jwtFilter}})
	return required(extAuthz(config, object{"InsertOptions": object{"Location": location, "FilterName": filter}}))
}

// Both the intentions and the authorizer deny the caller, so the response shows which filter is first.
func TestExtAuthzFindsHTTPFilters(t *testing.T) {
	t.Parallel()
	m, a := startMesh(t, options{}), startAuthorizer(t, "grpc", testport.Reserve(t))
	m.writeProvider(object{"Local": object{"JWKS": base64.StdEncoding.EncodeToString([]byte(keySet()))}})
	m.requireJWT("web")
	to := map[string]*proxy{"api": m.startSidecar(instance{service: "api"})}
	other := m.native("other", to)
	const rbac = "envoy.filters.http.rbac"
	for _, c := range []struct{ location, filter, want string }{ // each response differs from the previous one
		{"BeforeFirstMatch", jwtFilter, deniedByAuthorizer},
		{"AfterLastMatch", jwtFilter, deniedAfterJWT},
		{"AfterLastMatch", rbac, deniedByIntention},
		{"BeforeFirstMatch", rbac, deniedAfterJWT},
		{"BeforeLast", "", deniedByIntention},
		{"First", "", deniedByAuthorizer},
	} {
		t.Log(c.location, c.filter)
		m.extend("api", a.inserted(c.location, c.filter))
		awaitReply(t, other, signedHeader(t), http.StatusForbidden, c.want)
	}
	a.allows.Store(true)
	awaitAllowed(t, m.native("web", to), signedRequests(t))
	awaitReply(t, other, signedHeader(t), http.StatusForbidden, deniedByIntention)
}

func TestExtAuthzFindsNetworkFilter(t *testing.T) {
	t.Parallel()
	m, a := startMesh(t, options{}), startAuthorizer(t, "grpc", testport.Reserve(t))
	a.allows.Store(true)
	// With a list of allowed callers, the handshake would refuse the other one before any filter.
	m.write("service-intentions", "db", object{"Sources": []object{{"Name": "*", "Action": "allow"}, {"Name": "other", "Action": "deny"}}})
	m.extend("db", a.inserted("AfterLastMatch", "envoy.filters.network.rbac"))
	to := map[string]*proxy{"db": m.startSidecar(instance{service: "db"})}
	web, other := m.native("web", to), m.native("other", to)
	awaitAllowed(t, web, tcpStream())
	before := a.calls.Load()
	authorizerSeesDeniedCaller := func() bool {
		if tcpStream().once(other) == nil {
			t.Error("the authorizer overruled an intention")
		}
		return a.calls.Load() > before
	}
	if before == 0 || authorizerSeesDeniedCaller() {
		t.Fatalf("the authorizer got %d calls for an allowed caller, and %d for a denied one", before, a.calls.Load()-before)
	}
	m.extend("db", a.inserted("BeforeFirstMatch", "envoy.filters.network.rbac"))
	eventually(t, "the authorizer sees the denied caller", proccluster.True(authorizerSeesDeniedCaller))
	awaitAllowed(t, web, tcpStream())
}
