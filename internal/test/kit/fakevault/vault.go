// Package fakevault is an in-memory Vault with a real PKI, for tests of the Vault CA provider. It works in a testing/synctest bubble.
// A test in internal/test/e2e/vault runs the same client calls against it and against a real Vault. It has no policies or namespaces.
package fakevault

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Address is a Vault address for configurations. Dial ignores it.
const Address = "http://vault.test:8200"

// A Vault is safe for concurrent use.
type Vault struct {
	listener *listener

	mu          sync.Mutex // guards the rest
	sealed      bool
	resumed     chan struct{} // not nil while requests hang
	denied      map[string]bool
	paths       []string // of all requests
	destructive []string
	lastID      int
	logins      int
	roleHidden  bool
	tokens      map[string]*token
	mounts      map[string]*mount
}

// New starts an unsealed Vault without mounts. It stops at the end of the test.
func New(t testing.TB) *Vault {
	v := &Vault{
		listener: &listener{conns: make(chan net.Conn), closed: make(chan struct{})},
		denied:   map[string]bool{}, tokens: map[string]*token{}, mounts: map[string]*mount{},
	}
	server := &http.Server{Handler: v}
	go server.Serve(v.listener)
	t.Cleanup(func() {
		server.Close()
		v.listener.Close()
		v.Hang(false)
	})
	return v
}

// Dial connects to the Vault, whatever the address.
func (v *Vault) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case v.listener.conns <- server:
		return client, nil
	case <-v.listener.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Seal seals or unseals the Vault.
func (v *Vault) Seal(sealed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sealed = sealed
}

// Hang makes requests wait until Hang(false) or until their client disconnects.
func (v *Vault) Hang(hang bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case hang && v.resumed == nil:
		v.resumed = make(chan struct{})
	case !hang && v.resumed != nil:
		close(v.resumed)
		v.resumed = nil
	}
}

// Deny refuses, or allows again, the requests whose path ends in pathSuffix, as a policy would.
func (v *Vault) Deny(pathSuffix string, deny bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.denied[pathSuffix] = deny
}

// Requests counts the requests whose path ended in pathSuffix, including failed ones.
func (v *Vault) Requests(pathSuffix string) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	count := 0
	for _, path := range v.paths {
		if strings.HasSuffix(path, pathSuffix) {
			count++
		}
	}
	return count
}

// Destructive lists the requests that tried to delete something, tidy or tune a mount, or change a default issuer.
func (v *Vault) Destructive() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.destructive)
}

func (v *Vault) newID(kind string) string {
	v.lastID++
	return fmt.Sprintf("%s-%04d", kind, v.lastID)
}

type object = map[string]any

// A request is a decoded HTTP request.
type request struct {
	path, token string
	write       bool
	body        object
}

func (r request) text(field string) string {
	value, _ := r.body[field].(string)
	return value
}

// A response has no body, a string body, or a body that is encoded as JSON.
type response struct {
	status int
	body   any
}

func data(fields object) response { return response{http.StatusOK, object{"data": fields}} }

func failure(status int, errors ...string) response {
	return response{status, object{"errors": append([]string{}, errors...)}}
}

// ServeHTTP serves Vault's HTTP API.
func (v *Vault) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r := request{path: strings.TrimPrefix(req.URL.Path, "/v1/"), token: req.Header.Get("X-Vault-Token"), write: req.Method != http.MethodGet}
	if req.ContentLength != 0 && json.NewDecoder(req.Body).Decode(&r.body) != nil {
		http.Error(w, `{"errors":["failed to parse JSON input"]}`, http.StatusBadRequest)
		return
	}
	if resumed := v.record(req.Method, r); resumed != nil {
		select {
		case <-resumed:
		case <-req.Context().Done():
			return
		}
	}
	result := v.handle(req.Method, r)
	w.WriteHeader(result.status)
	switch body := result.body.(type) {
	case nil:
	case string:
		fmt.Fprint(w, body)
	default:
		json.NewEncoder(w).Encode(body)
	}
}

// record returns a channel to wait for if requests hang.
func (v *Vault) record(method string, r request) <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.paths = append(v.paths, r.path)
	harmful := slices.ContainsFunc([]string{"tidy", "/tune", "/config/issuers", "/root/replace"}, func(end string) bool { return strings.HasSuffix(r.path, end) })
	if method == http.MethodDelete || (r.write && harmful) {
		v.destructive = append(v.destructive, method+" "+r.path)
	}
	return v.resumed
}

func (v *Vault) handle(method string, r request) response {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.sealed {
		return failure(http.StatusServiceUnavailable, "Vault is sealed")
	}
	for suffix, denied := range v.denied {
		if denied && strings.HasSuffix(r.path, suffix) {
			return failure(http.StatusForbidden, "permission denied")
		}
	}
	if method == http.MethodDelete {
		return failure(http.StatusMethodNotAllowed, "unsupported operation")
	}
	if strings.HasPrefix(r.path, "auth/") {
		return v.handleAuth(r)
	}
	if !v.tokens[r.token].valid() {
		return failure(http.StatusForbidden, "permission denied", "invalid token")
	}
	if path, ok := strings.CutPrefix(r.path, "sys/mounts/"); ok && r.write {
		return v.createMount(path)
	}
	for path, m := range v.mounts {
		if operation, ok := strings.CutPrefix(r.path, path+"/"); ok {
			return m.handle(operation, r)
		}
	}
	return failure(http.StatusNotFound, fmt.Sprintf("no handler for route %q. route entry not found.", r.path))
}

// A listener accepts the connections of Dial.
type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{Port: 8200} }
