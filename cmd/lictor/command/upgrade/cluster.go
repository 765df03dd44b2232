package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"lictor/agent/config"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/release"
)

// Limits of the reads. A read that exceeds one makes its notes unchecked.
const (
	readTimeout     = 30 * time.Second
	maxResponseSize = 64 << 20
	maxObjectReads  = 200 // of one kind of object whose list lacks the details: policies, auth methods or services
)

var (
	errFiltered  = errors.New("ACLs hide some results: use a token that can read everything")
	errAnonymous = errors.New("ACLs may hide results from a request without a token: pass -token")
)

// fetch sends a GET request. With errFiltered or errAnonymous it also returns the body.
func fetch(ctx context.Context, cl *apiclient.Client, path string, query url.Values) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: path, Query: query})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxResponseSize+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > maxResponseSize:
		return nil, fmt.Errorf("the response exceeds %d MiB", maxResponseSize>>20)
	case apiclient.Filtered(res, nil):
		return body, errFiltered
	case res.Request.Header.Get("X-Consul-Token") == "": // agents do not tell such a caller that they filtered
		return body, errAnonymous
	}
	return body, nil
}

// A fetchFunc is fetch for one agent.
type fetchFunc func(path string, query url.Values) ([]byte, error)

type response struct {
	body []byte
	err  error
}

// A cluster is the configuration of one agent and the state of its datacenter. It reads each URL at most once, when a note needs it.
type cluster struct {
	fetch     fetchFunc
	responses map[string]response

	self     agentSelf
	release  string         // of the agent
	settings settings       // from the files if there are any, otherwise from the agent
	files    *config.Config // nil without valid files
}

type agentSelf struct {
	Config      struct{ Datacenter, NodeName, Version string }
	DebugConfig settings
	Member      apiclient.Member
	Stats       struct{ Build struct{ Lictor string } }
}

// settings is the part of /v1/agent/self's DebugConfig that notes depend on. Every release shows it.
type settings struct {
	ServerMode, ACLsEnabled, PeeringEnabled bool
	Datacenter, PrimaryDatacenter, BindAddr string
	ACLDefaultPolicy, ACLAgentRecoveryToken string
	DefaultIntentionPolicy                  string
	GRPCPort, GRPCTLSPort                   int
	PidFile, LogFilePath                    string
	RequestLimitsMode                       string
	RequestLimitsWriteRate                  float64
	RequestLimitsSourceWriteRate            float64
	ConnectCAProvider                       string
	ConnectCAConfig                         any // a string, which hides the content, if it is set
	ConfigEntryBootstrap                    []map[string]any
	KVReplication                           []struct{ Datacenter string }
}

func connect(fetch fetchFunc) (*cluster, error) {
	k := &cluster{fetch: fetch, responses: map[string]response{}}
	self, err := get[agentSelf](k, "/v1/agent/self", nil)
	if err != nil {
		return nil, err
	}
	k.self, k.settings = self, self.DebugConfig
	k.release, _, _ = strings.Cut(self.Stats.Build.Lictor, "-")
	if self.Stats.Build.Lictor == "" {
		return nil, errors.New("it is not a Lictor agent: for Consul, run \"lictor migrate check\"")
	}
	if !release.Valid(k.release) {
		return nil, fmt.Errorf("its version %q names no release: use another agent", self.Stats.Build.Lictor)
	}
	return k, nil
}

func (k *cluster) useFiles(c *config.Config) error {
	text, err := json.Marshal(c.Sanitized())
	if err != nil {
		return err
	}
	var s settings
	if err := json.Unmarshal(text, &s); err != nil {
		return err
	}
	k.settings, k.files = s, c
	return nil
}

// get reads and decodes a URL. If ACLs may have removed rows, it returns the other rows and an error.
func get[T any](k *cluster, path string, query url.Values) (value T, err error) {
	key := path + "?" + query.Encode()
	r, cached := k.responses[key]
	if !cached {
		r.body, r.err = k.fetch(path, query)
		if errors.Is(r.err, errAnonymous) && !k.self.DebugConfig.ACLsEnabled {
			r.err = nil
		}
		k.responses[key] = r
	}
	if r.body != nil {
		if err := json.Unmarshal(r.body, &value); err != nil {
			return value, fmt.Errorf("invalid response from %s: %w", path, err)
		}
	}
	if r.err != nil {
		return value, fmt.Errorf("GET %s: %w", path, r.err)
	}
	return value, nil
}

// getFeature is get for a route that a release introduced. An older agent lacks the route, but the feature cannot be in use while
// a server is older.
func getFeature[T any](k *cluster, since, path string) (T, error) {
	value, err := get[T](k, path, nil)
	switch {
	case !apiclient.NotFound(err):
		return value, err
	case k.hasServerBefore(since):
		return value, nil
	}
	return value, fmt.Errorf("the agent lacks %s: send the command to a server", path)
}

// getEach reads prefix+name for up to maxObjectReads names, and stops at the first read that fails.
func getEach[T any](k *cluster, prefix string, names []string, query url.Values) (values []T, err error) {
	for i, name := range names {
		if i == maxObjectReads {
			return values, fmt.Errorf("only %d of the %d objects under %s were read", maxObjectReads, len(names), prefix)
		}
		value, err := get[T](k, prefix+name, query)
		if values = append(values, value); err != nil {
			return values, err
		}
	}
	return values, nil
}
