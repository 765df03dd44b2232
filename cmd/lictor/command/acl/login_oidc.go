package acl

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"runtime"
	"time"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
)

// openBrowser opens a URL with $BROWSER or the system default. It ignores failures, because the caller prints the URL.
func openBrowser(c *cli.Console, address string) {
	program, args := c.Getenv("BROWSER"), []string{address}
	switch {
	case program != "":
	case runtime.GOOS == "darwin":
		program = "open"
	case runtime.GOOS == "windows":
		program, args = "rundll32", []string{"url.dll,FileProtocolHandler", address}
	case c.Getenv("DISPLAY") != "" || c.Getenv("WAYLAND_DISPLAY") != "":
		program = "xdg-open"
	default:
		return
	}
	cmd := exec.Command(program, args...)
	if cmd.Start() == nil {
		go func() { _ = cmd.Wait() }()
	}
}

// callbackHandler handles the OIDC redirect.
type callbackHandler struct {
	state   string // expected state parameter
	results chan callbackResult
}

// callbackResult holds the authorization code and issuer, or the provider's error.
type callbackResult struct {
	code, iss string
	err       error
}

// loginOIDC runs the OIDC authorization code flow: it opens the browser and waits for the redirect.
func (f *loginFlags) loginOIDC(ctx context.Context, c *cli.Console, cn *cli.Connection) error {
	cl, err := cn.Client()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return cli.Failf("-oidc-callback-listen-addr: %w", err)
	}
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		return err
	}
	host, _, err := net.SplitHostPort(f.listen)
	if err != nil {
		return cli.Failf("-oidc-callback-listen-addr: %w", err)
	}
	nonce := rand.Text()
	start := aclstore.OIDCStart{AuthMethod: f.method, RedirectURI: "http://" + net.JoinHostPort(host, port) + "/oidc/callback", ClientNonce: nonce, Meta: f.meta}
	var authResp aclstore.OIDCAddress
	if err := cli.Send(ctx, cl, http.MethodPost, "/v1/acl/oidc/auth-url", start, &authResp); err != nil {
		return errors.Join(cli.Failf("Error logging in: %w", err), listener.Close())
	}
	u, err := url.Parse(authResp.AuthURL)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" || u.Query().Get("state") == "" {
		return errors.Join(cli.Failf("Error logging in: invalid authorization URL %q", authResp.AuthURL), listener.Close())
	}
	handler := &callbackHandler{state: u.Query().Get("state"), results: make(chan callbackResult, 1)}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	served := make(chan struct{})
	go func() { // Exits and closes the listener when the server is closed.
		defer close(served)
		_ = server.Serve(listener)
	}()
	c.Printf("Log in with a browser at\n\n    %s\n\nWaiting for the callback on %s\n", authResp.AuthURL, start.RedirectURI)
	openBrowser(c, authResp.AuthURL)
	var v callbackResult
	select {
	case v = <-handler.results:
	case <-ctx.Done():
		err := server.Close()
		<-served
		return errors.Join(cli.Failf("Error logging in: interrupted"), err)
	}
	// Let the response reach the browser.
	closing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := server.Shutdown(closing); err != nil {
		_ = server.Close()
	}
	if v.err != nil {
		return cli.Failf("Error logging in: %w", v.err)
	}
	callback := aclstore.OIDCCallback{AuthMethod: f.method, State: handler.state, Code: v.code, ClientNonce: nonce, Iss: &v.iss}
	return f.saveToken(ctx, cn, cl, "/v1/acl/oidc/callback", callback)
}

// ServeHTTP handles the callback. The state check rejects requests from other processes and other sites.
func (h *callbackHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	switch {
	case r.URL.Path != "/oidc/callback":
		http.NotFound(w, r)
		return
	case r.Method != http.MethodGet || subtle.ConstantTimeCompare([]byte(q.Get("state")), []byte(h.state)) != 1:
		http.Error(w, "This callback does not match the pending login.", http.StatusBadRequest)
		return
	}
	v, message := callbackResult{code: q.Get("code"), iss: q.Get("iss")}, "You may close this window and return to the terminal."
	if v.code == "" {
		description := q.Get("error_description")
		if description == "" {
			description = q.Get("error")
		}
		v.err = fmt.Errorf("the OIDC provider rejected the login: %q", description)
		message = "You are not logged in: the OIDC provider rejected the login."
	}
	select {
	case h.results <- v:
	default: // Ignore repeated callbacks.
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'")
	w.Header().Set("Referrer-Policy", "no-referrer")
	fmt.Fprintf(w, "<!DOCTYPE html><title>Lictor</title><p>%s</p>\n", html.EscapeString(message))
}
