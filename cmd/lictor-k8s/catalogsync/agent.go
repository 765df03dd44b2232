package catalogsync

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/kvlock"
	"lictor/internal/foundation/textfile"
)

// readTimeout limits a read of all instances or checks.
const readTimeout = time.Minute

// An agent sends requests to Lictor's HTTP API. It is safe for concurrent use.
type agent struct {
	config    apiclient.Config
	tokenFile string
	timeout   time.Duration // of a small request
	log       *slog.Logger

	mu       sync.Mutex // guards the fields below
	client   *apiclient.Client
	tlsFiles [3]string // their content at the last attempt to create the client
}

func newAgent(o *options, log *slog.Logger) (*agent, error) {
	a := &agent{config: o.agent, tokenFile: o.tokenFile, timeout: o.sessionTTL, log: log}
	a.tlsFiles = a.readTLSFiles()
	var err error
	a.client, err = apiclient.New(a.config)
	return a, err
}

func (a *agent) readTLSFiles() (contents [3]string) {
	for i, path := range []string{a.config.TLS.CAFile, a.config.TLS.CertFile, a.config.TLS.KeyFile} {
		if path != "" {
			data, _ := os.ReadFile(path) // client.New reports the error
			contents[i] = string(data)
		}
	}
	return contents
}

// currentClient replaces the client if a TLS file has changed. It keeps the client while the files are invalid, as they are when
// only one of a certificate and its key has been written.
func (a *agent) currentClient() *apiclient.Client {
	a.mu.Lock()
	defer a.mu.Unlock()
	files := a.readTLSFiles()
	if files == a.tlsFiles {
		return a.client
	}
	a.tlsFiles = files
	c, err := apiclient.New(a.config)
	if err != nil {
		a.log.Warn("failed to reload the TLS files; using the previous ones", "error", err)
		return a.client
	}
	a.log.Info("reloaded the TLS files")
	a.client.Close()
	a.client = c
	return c
}

// Do implements client.Doer. It reads the token file and the TLS files for each request, so a change takes effect at once.
func (a *agent) Do(ctx context.Context, r apiclient.Request) (*http.Response, error) {
	if a.tokenFile != "" {
		token, err := textfile.Read(a.tokenFile)
		if err != nil {
			return nil, fmt.Errorf("read the token file: %w", err)
		}
		r.Token = strings.TrimSpace(string(token))
		if r.Token == "" {
			return nil, fmt.Errorf("the token file %s is empty", a.tokenFile)
		}
	}
	return a.currentClient().Do(ctx, r)
}

type readMeta struct {
	index    uint64
	filtered bool // by ACLs
}

// get makes a consistent read.
func (a *agent) get(ctx context.Context, path, filter string, out any) (readMeta, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	query := url.Values{"consistent": {""}}
	if filter != "" {
		query.Set("filter", filter)
	}
	res, err := a.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: path, Query: query})
	if err == nil {
		defer res.Body.Close()
		err = json.NewDecoder(res.Body).Decode(out)
	}
	if err != nil {
		return readMeta{}, fmt.Errorf("read %s: %w", path, err)
	}
	index, err := strconv.ParseUint(res.Header.Get("X-Consul-Index"), 10, 64)
	if err != nil {
		return readMeta{}, fmt.Errorf("read %s: invalid header X-Consul-Index: %w", path, err)
	}
	return readMeta{index: index, filtered: apiclient.Filtered(res, nil)}, nil
}

// block runs a blocking query.
func (a *agent) block(ctx context.Context, path string, index uint64, wait time.Duration) (apiclient.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+wait/16+a.timeout)
	defer cancel()
	query := url.Values{"consistent": {""}, "wait": {wait.String()}}
	answer, err := apiclient.Read(ctx, a, apiclient.Request{Path: path, Query: query}, index)
	if err != nil {
		return answer, fmt.Errorf("read %s: %w", path, err)
	}
	return answer, nil
}

// put sends a PUT request. It does not wait for Retry-After.
func (a *agent) put(ctx context.Context, path string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	res, err := a.Do(ctx, apiclient.Request{Method: http.MethodPut, Path: path, Body: bytes.NewReader(body), NoRetry: true})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	_, err = io.Copy(io.Discard, res.Body)
	return err
}

// createSession creates a session on the node that depends on no check, and whose keys are deleted with it.
func (a *agent) createSession(ctx context.Context, node, name string, ttl time.Duration) (*kvlock.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	definition := map[string]any{"Node": node, "Name": name, "TTL": ttl.String(), "NodeChecks": []string{}, "LockDelay": "0s", "Behavior": "delete"}
	session, err := apiclient.CreateSession(ctx, a, definition)
	if err != nil {
		return nil, fmt.Errorf("create a session: %w", err)
	}
	return session, nil
}

func (a *agent) destroySession(ctx context.Context, id string) error {
	return a.put(ctx, "/v1/session/destroy/"+id, nil)
}
