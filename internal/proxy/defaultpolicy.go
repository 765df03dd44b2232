package proxy

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

// defaultAction returns the servers' default intention policy. It returns "" if the service has a wildcard intention and the
// agent is too old to report the policy behind it.
func defaultAction(ctx context.Context, cl *apiclient.Client, service string, hasWildcard bool) (string, error) {
	action, err := probeDefault(ctx, cl, service)
	switch {
	case err != nil || action != "":
		return action, err
	case !hasWildcard:
		return "", errors.New("a wildcard intention was added after the intentions were read")
	}
	// A service identity may also authorize connections to this name, which only the intention * => * is likely to cover.
	action, err = probeDefault(ctx, cl, service+"-sidecar-proxy")
	var status *apiclient.Status
	if errors.As(err, &status) && status.Code == http.StatusForbidden {
		return "", nil
	}
	return action, err
}

// probeDefault authorizes a source that no intention names. It returns "" if the response does not show the default policy.
func probeDefault(ctx context.Context, cl *apiclient.Client, target string) (string, error) {
	body, err := json.Marshal(map[string]string{"Target": target, "ClientCertURI": identity{"probe.consul", "probe", rand.Text()}.String()})
	if err != nil {
		return "", err
	}
	params := url.Values{"default-policy": {""}}
	allowStale(ctx, params)
	response, err := cl.Do(ctx, apiclient.Request{
		Method: http.MethodPost, Path: "/v1/agent/connect/authorize", Query: params, Body: bytes.NewReader(body),
	})
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var verdict struct {
		Authorized bool
		Reason     string
	}
	if err := json.NewDecoder(response.Body).Decode(&verdict); err != nil {
		return "", err
	}
	switch reported := response.Header.Get("X-Lictor-Default-Intention-Policy"); {
	case reported != "":
		return reported, nil
	case strings.HasPrefix(verdict.Reason, "Matched"):
		// With Consul, only Reason shows that a wildcard intention decided.
		return "", nil
	case verdict.Authorized:
		return configentry.Allow, nil
	}
	return configentry.Deny, nil
}
