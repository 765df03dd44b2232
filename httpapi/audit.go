package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
	"unicode/utf8"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// An Operation describes a request for the audit log. Secrets are redacted.
type Operation struct {
	Method        string
	Path          string     // decoded and cleaned, so that equivalent paths are logged alike
	Query         url.Values // with secret values redacted
	Datacenter    string     // as requested; "" is the local datacenter
	RemoteAddr    string
	UserAgent     string
	Host          string
	Authorizer    acl.Authorizer // of the request's token; nil if it could not be resolved
	AuthorizerErr error
}

// An Outcome is the result of an Operation.
type Outcome struct {
	Status int
	Error  string // the error class; "" on success
}

// An Auditor records the start of a request. It returns a function that records the outcome, or nil.
type Auditor func(*Operation) func(Outcome)

// Limits on the text in an audit record, in bytes.
const (
	maxAuditPath  = 8 << 10
	maxAuditField = 1 << 10 // for each parameter and header
)

// auditResolveTimeout limits token resolution for an audit record. It does not affect the request.
const auditResolveTimeout = 2 * time.Second

// serveAudited serves a request and records its start and outcome in the audit log.
func (s *Server) serveAudited(audit Auditor, w http.ResponseWriter, r *http.Request) {
	r = s.withDefaultToken(r)
	o := newOperation(r)
	ctx, cancel := context.WithTimeout(r.Context(), auditResolveTimeout)
	o.Authorizer, o.AuthorizerErr = s.Resolve(ctx, requestToken(r))
	o.Path = s.redactTokenPath(ctx, o.Path)
	cancel()
	recorder := &auditWriter{ResponseWriter: w}
	if finish := audit(o); finish != nil {
		defer func() { // also runs if the handler panics, for example to abort a response
			finish(recorder.outcome())
		}()
	}
	s.ServeHTTP(recorder, r)
	recorder.completed = true
}

func newOperation(r *http.Request) *Operation {
	q := auditQuery(r.URL.RawQuery)
	return &Operation{Method: truncate(r.Method, maxAuditField), Path: auditPath(r.URL.Path), Query: q, Datacenter: cmp.Or(q.Get("dc"), q.Get("datacenter")), RemoteAddr: r.RemoteAddr,
		UserAgent: truncate(r.UserAgent(), maxAuditField), Host: truncate(r.Host, maxAuditField)}
}

// legacySecretPaths are ACL endpoints of Consul before 1.11. Old clients append a token's secret to them.
var legacySecretPaths = []string{"/v1/acl/info/", "/v1/acl/clone/", "/v1/acl/destroy/"}

// redactTokenPath hides a secret ID that a client sent in place of an accessor ID. The ID stays visible only if it is known not to
// be a secret.
func (s *Server) redactTokenPath(ctx context.Context, path string) string {
	const prefix = "/v1/acl/token/"
	id, ok := strings.CutPrefix(path, prefix)
	id, suffix, hasSuffix := strings.Cut(id, "/")
	if !ok || !s.ACLs || id == "" || id == "self" {
		return path
	}
	if _, err := s.Resolve(ctx, id); errors.Is(err, acl.ErrNotFound) || errors.Is(err, acl.ErrNotBootstrapped) {
		return path
	}
	path = prefix + "<hidden>"
	if hasSuffix {
		path += "/" + suffix
	}
	return path
}

// auditPath returns the canonical form of a path, redacted and truncated.
func auditPath(p string) string {
	clean := path.Clean("/" + p)
	if strings.HasSuffix(p, "/") && clean != "/" {
		clean += "/"
	}
	for _, prefix := range legacySecretPaths {
		if len(clean) > len(prefix) && strings.EqualFold(clean[:len(prefix)], prefix) {
			return prefix + "<hidden>"
		}
	}
	return truncate(clean, maxAuditPath)
}

// auditQuery parses a query string, redacts secret values and limits the number and length of parameters.
func auditQuery(raw string) url.Values {
	if raw == "" {
		return nil
	}
	q, _ := url.ParseQuery(raw) // malformed parameters are skipped
	redacted := url.Values{}
	for name, values := range q {
		name = truncate(name, maxAuditField)
		for _, v := range values[:min(len(values), 16)] {
			if isSecretParameter(name) && v != "" {
				v = "<hidden>"
			}
			redacted.Add(name, truncate(v, maxAuditField))
		}
		if len(redacted) == 64 {
			break
		}
	}
	return redacted
}

// isSecretParameter reports whether the value of a parameter may be a secret.
func isSecretParameter(name string) bool {
	name = strings.ToLower(name)
	for _, word := range []string{"token", "secret", "passw", "bearer", "jwt"} {
		if strings.Contains(name, word) {
			return true
		}
	}
	return false
}

// truncate shortens text to limit bytes and escapes invalid UTF-8.
func truncate(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "..."
	}
	if utf8.ValidString(text) {
		return text
	}
	var b strings.Builder
	for i, c := range text {
		if _, size := utf8.DecodeRuneInString(text[i:]); c == utf8.RuneError && size == 1 {
			fmt.Fprintf(&b, `\x%02x`, text[i])
		} else {
			b.WriteRune(c)
		}
	}
	return b.String()
}

// An auditWriter captures the status and error class of a response for the audit log.
type auditWriter struct {
	http.ResponseWriter
	status    int
	class     string
	completed bool // the handler returned without a panic
}

func (w *auditWriter) WriteHeader(status int) {
	if w.status == 0 && status >= 200 {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *auditWriter) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (w *auditWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *auditWriter) outcome() Outcome {
	o := Outcome{w.status, w.class}
	switch {
	case !w.completed:
		o.Error = "aborted"
		if o.Status == 0 {
			o.Status = http.StatusInternalServerError
		}
	case o.Status == 0:
		o.Status = http.StatusOK
	}
	if o.Error == "" && o.Status >= http.StatusBadRequest {
		o.Error = errorClassOf(o.Status)
	}
	return o
}

// recordErrorClass stores the class of err in the request's auditWriter, if it has one.
func recordErrorClass(w http.ResponseWriter, err error) {
	for {
		switch writer := w.(type) {
		case *auditWriter:
			var statusErr *statusError
			if !errors.As(err, &statusErr) { // the class of a statusError follows from its status
				writer.class = string(rpc.CodeOf(err))
			}
			return
		case interface{ Unwrap() http.ResponseWriter }:
			w = writer.Unwrap()
		default:
			return
		}
	}
}

// errorClassOf returns the audit error class for an HTTP status.
func errorClassOf(status int) string {
	for code, s := range statusOf {
		if s == status && s != http.StatusInternalServerError {
			return string(code)
		}
	}
	return strings.ToLower(strings.ReplaceAll(cmp.Or(http.StatusText(status), "error"), " ", "_"))
}
