package proxy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"lictor/cmd/lictor/client"
)

// A policy authorizes inbound connections. The zero policy denies all.
type policy struct {
	service    string
	intentions []intention // by precedence; the last one matches any source
	denyAll    error       // set if a restriction cannot be enforced
}

type intention struct {
	SourceName, SourcePeer, DestinationName, Action string
	Permissions                                     []struct{}
	JWT                                             jwtRequirement
	isDefault                                       bool // stands for the default intention policy
}

type jwtRequirement struct{ Providers []struct{} }

func (i intention) matches(source string) bool {
	return i.SourcePeer == "" && (i.SourceName == "*" || i.SourceName == source)
}

func (i intention) String() string {
	if i.isDefault {
		return "the default intention policy"
	}
	return "intention " + i.SourceName + " => " + i.DestinationName
}

// authorize returns the reason to deny a connection, or nil.
func (p policy) authorize(source, destination string) error {
	if p.denyAll != nil {
		return p.denyAll
	}
	at := slices.IndexFunc(p.intentions, func(i intention) bool { return i.matches(source) })
	if at < 0 || destination != p.service {
		return fmt.Errorf("the proxy no longer accepts connections for %s", destination)
	}
	switch i := p.intentions[at]; {
	case len(i.Permissions) > 0:
		return needsEnvoy("the L7 " + i.String())
	case i.Action != "allow":
		return fmt.Errorf("denied by %s", i)
	case len(i.JWT.Providers) > 0:
		return needsEnvoy("the JWT requirement of " + i.String())
	}
	return nil
}

func loadPolicy(w *watchSet, s *Settings) (policy, error) {
	name := s.DestinationServiceName
	matches, matchErr := intentionsQuery(w.client, name).latest(w)
	// An entry can require a JWT without listing any source, and then yields no intentions.
	entry, entryErr := query[struct{ JWT jwtRequirement }]{path: "/v1/config/service-intentions/" + name, optional: true}.latest(w)
	if err := errors.Join(matchErr, entryErr); err != nil {
		return policy{}, err
	}
	p := policy{service: name, intentions: (*matches)[name]}
	switch {
	case len(entry.JWT.Providers) > 0:
		p.denyAll = needsEnvoy("the JWT requirement of " + name)
	case s.Config.EnvoyListener != "":
		p.denyAll = needsEnvoy("envoy_public_listener_json")
	case s.Config.EnvoyCluster != "":
		p.denyAll = needsEnvoy("envoy_local_cluster_json")
	default:
		p.denyAll = cmp.Or(checkExtensions(s.EnvoyExtensions, "inbound"),
			s.Config.mistyped.require("bind_address", "local_service_address", "envoy_public_listener_json", "envoy_local_cluster_json"))
	}
	return p, nil
}

// intentionsQuery reads a service's intentions and appends the default policy, unless a wildcard source hides it.
func intentionsQuery(cl *client.Client, service string) query[map[string][]intention] {
	return query[map[string][]intention]{
		path: "/v1/connect/intentions/match", params: url.Values{"by": {"destination"}, "name": {service}},
		prepare: func(ctx context.Context, matches *map[string][]intention) error {
			list, ok := (*matches)[service]
			if !ok {
				return fmt.Errorf("response has no intention list for %q", service)
			}
			if slices.ContainsFunc(list, func(i intention) bool { return i.matches("*") }) {
				return nil
			}
			action, err := defaultAction(ctx, cl, service)
			(*matches)[service] = append(list, intention{SourceName: "*", Action: action, isDefault: true})
			return err
		},
	}
}

// defaultAction finds the default intention policy by authorizing a source that no intention names. No endpoint
// reports the servers' policy directly.
func defaultAction(ctx context.Context, cl *client.Client, service string) (string, error) {
	body, err := json.Marshal(map[string]string{"Target": service, "ClientCertURI": identity{"probe.consul", "probe", rand.Text()}.String()})
	if err != nil {
		return "", err
	}
	var verdict struct {
		Authorized bool
		Reason     string
	}
	err = cl.Call(ctx, client.Request{Method: http.MethodPost, Path: "/v1/agent/connect/authorize", Body: bytes.NewReader(body)}, &verdict)
	switch {
	case err != nil:
		return "", fmt.Errorf("read the default intention policy: %w", err)
	case strings.HasPrefix(verdict.Reason, "Matched"):
		// Only Reason shows whether an intention or the default policy decided: the Consul-compatible response has no
		// field for it. A match means that a wildcard intention was added after the list was read, and its action must
		// not be taken for the default.
		return "", errors.New("a wildcard intention changed while reading the default intention policy")
	case verdict.Authorized:
		return "allow", nil
	}
	return "deny", nil
}
