package main

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"flag"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"lictor/cmd/lictor/client"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/sys/atomicfile"
	"lictor/internal/textfile"
)

type loginFlags struct {
	method, bearerFile, sink, kind, listen string
	meta                                   pairs
}

// byBrowser is the auth method type that logs in through a browser.
const byBrowser = "oidc"

func newLogin(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	f := loginFlags{meta: pairs{}}
	fs.StringVar(&f.method, "method", "", "The `name` of the auth method to log in with.")
	fs.StringVar(&f.bearerFile, "bearer-token-file", "", "Read the bearer token from this `file`.")
	fs.StringVar(&f.sink, "token-sink-file", "", "The `file` to write the new token to.")
	fs.StringVar(&f.kind, "type", "", "Auth method `type`. Required only for oidc, which logs in through a browser.")
	fs.StringVar(&f.listen, "oidc-callback-listen-addr", "localhost:8550", "With -type=oidc: local `address` for the browser callback. The auth method must allow http://ADDRESS/oidc/callback as a redirect URI.")
	fs.Var(f.meta, "meta", "Token metadata, as `key=value`. May be repeated.")
	aws := newAWSLogin(fs)
	return func(ctx context.Context, args []string) error {
		switch {
		case len(args) > 0:
			return failf("Should have no non-flag arguments.")
		case f.method == "":
			return failf("Missing required '-method' flag")
		case f.sink == "":
			return failf("Missing required '-token-sink-file' flag")
		case aws.auto || aws.given():
			return aws.login(ctx, &f, cn)
		case f.kind == byBrowser && f.bearerFile != "":
			return failf("Cannot use '-bearer-token-file' flag with '-type=oidc'")
		case f.kind == byBrowser:
			return f.browse(ctx, c, cn)
		case f.bearerFile == "":
			return failf("Missing required '-bearer-token-file' flag")
		}
		return f.login(ctx, cn)
	}
}

func (f *loginFlags) login(ctx context.Context, cn *connection) error {
	proof, err := textfile.Read(f.bearerFile)
	if err != nil {
		return failf("Error reading bearer token: %w", err)
	}
	bearer := strings.TrimSpace(string(proof))
	if bearer == "" {
		return failf("No bearer token found in %s", f.bearerFile)
	}
	return f.exchange(ctx, cn, bearer)
}

// exchange logs in with a bearer token.
func (f *loginFlags) exchange(ctx context.Context, cn *connection, bearer string) error {
	cl, err := cn.client()
	if err != nil {
		return err
	}
	return f.obtain(ctx, cn, cl, "/v1/acl/login", aclstore.Login{AuthMethod: f.method, BearerToken: bearer, Meta: f.meta})
}

// obtain requests an ACL token and writes it to the sink file.
func (f *loginFlags) obtain(ctx context.Context, cn *connection, cl *client.Client, path string, proof any) error {
	var made aclstore.Token
	if err := send(ctx, cl, http.MethodPost, path, proof, &made); err != nil {
		return failf("Error logging in: %w", err)
	}
	if err := atomicfile.Replace(f.sink, []byte(made.SecretID), 0o600); err != nil {
		return errors.Join(failf("Error writing token to file sink: %w", err), cn.logout(ctx, made.SecretID))
	}
	return nil
}

// logout destroys a token that could not be saved.
func (cn *connection) logout(ctx context.Context, token string) error {
	as := *cn
	as.token, as.tokenFile = token, ""
	cl, err := as.client()
	if err == nil {
		err = cl.Call(ctx, client.Request{Method: http.MethodPost, Path: "/v1/acl/logout"}, nil)
	}
	if err != nil {
		return failf("Error destroying the unsaved token: %w", err)
	}
	return nil
}

// homecoming handles the OIDC redirect.
type homecoming struct {
	state string // expected state parameter
	came  chan visitor
}

// visitor holds the authorization code and issuer, or the provider's error.
type visitor struct {
	code, iss string
	err       error
}

// browse runs the OIDC authorization code flow: it opens the browser and waits for the redirect.
func (f *loginFlags) browse(ctx context.Context, c *console, cn *connection) error {
	cl, err := cn.client()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return failf("-oidc-callback-listen-addr: %w", err)
	}
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		return err
	}
	host, _, err := net.SplitHostPort(f.listen)
	if err != nil {
		return failf("-oidc-callback-listen-addr: %w", err)
	}
	nonce := rand.Text()
	start := aclstore.OIDCStart{AuthMethod: f.method, RedirectURI: "http://" + net.JoinHostPort(host, port) + "/oidc/callback", ClientNonce: nonce, Meta: f.meta}
	var there aclstore.OIDCAddress
	if err := send(ctx, cl, http.MethodPost, "/v1/acl/oidc/auth-url", start, &there); err != nil {
		return errors.Join(failf("Error logging in: %w", err), listener.Close())
	}
	u, err := url.Parse(there.AuthURL)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" || u.Query().Get("state") == "" {
		return errors.Join(failf("Error logging in: invalid authorization URL %q", there.AuthURL), listener.Close())
	}
	home := &homecoming{state: u.Query().Get("state"), came: make(chan visitor, 1)}
	server := &http.Server{Handler: home, ReadHeaderTimeout: 10 * time.Second}
	served := make(chan struct{})
	go func() { // Exits and closes the listener when the server is closed.
		defer close(served)
		_ = server.Serve(listener)
	}()
	c.printf("Log in with a browser at\n\n    %s\n\nWaiting for the callback on %s\n", there.AuthURL, start.RedirectURI)
	c.openBrowser(there.AuthURL)
	var v visitor
	select {
	case v = <-home.came:
	case <-ctx.Done():
		err := server.Close()
		<-served
		return errors.Join(failf("Error logging in: interrupted"), err)
	}
	// Let the response reach the browser.
	closing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := server.Shutdown(closing); err != nil {
		_ = server.Close()
	}
	if v.err != nil {
		return failf("Error logging in: %w", v.err)
	}
	back := aclstore.OIDCCallback{AuthMethod: f.method, State: home.state, Code: v.code, ClientNonce: nonce, Iss: &v.iss}
	return f.obtain(ctx, cn, cl, "/v1/acl/oidc/callback", back)
}

// ServeHTTP handles the callback. The state check rejects requests from other processes and other sites.
func (h *homecoming) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	switch {
	case r.URL.Path != "/oidc/callback":
		http.NotFound(w, r)
		return
	case r.Method != http.MethodGet || subtle.ConstantTimeCompare([]byte(q.Get("state")), []byte(h.state)) != 1:
		http.Error(w, "This callback does not match the pending login.", http.StatusBadRequest)
		return
	}
	v, says := visitor{code: q.Get("code"), iss: q.Get("iss")}, "You may close this window and return to the terminal."
	if v.code == "" {
		why := q.Get("error_description")
		if why == "" {
			why = q.Get("error")
		}
		v.err = fmt.Errorf("the OIDC provider rejected the login: %q", why)
		says = "You are not logged in: the OIDC provider rejected the login."
	}
	select {
	case h.came <- v:
	default: // Ignore repeated callbacks.
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'")
	w.Header().Set("Referrer-Policy", "no-referrer")
	fmt.Fprintf(w, "<!DOCTYPE html><title>Lictor</title><p>%s</p>\n", html.EscapeString(says))
}
