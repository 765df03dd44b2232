// Package fakeaws is a fake AWS STS and IAM server for tests. It verifies SigV4 signatures independently of the code under test and
// describes the configured principals.
package fakeaws

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A Principal is a role or user with an access key.
type Principal struct {
	Secret, Session string
	ARN             string // as STS reports it, such as arn:aws:sts::123456789012:assumed-role/web/i-1
	UserID          string // as STS reports it, such as AROAWEB:i-1
	Path            string // "/" or "/teams/web/"
	Tags            map[string]string
}

// Window is the maximum age of a signature.
const Window = 15 * time.Minute

// An AWS serves STS and IAM at one URL. Exported fields may be changed while no request is in flight.
type AWS struct {
	URL        string
	Principals map[string]*Principal // by access key ID
	Override   http.HandlerFunc      // if set, handles requests after their signature is verified

	mu       sync.Mutex // guards requests
	requests []string
}

// Start starts a server that runs until the test ends.
func Start(t testing.TB) *AWS {
	a := &AWS{Principals: map[string]*Principal{}}
	server := httptest.NewServer(a)
	t.Cleanup(server.Close)
	a.URL = server.URL
	return a
}

// TakeRequests returns the host and action of each request since the last call.
func (a *AWS) TakeRequests() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	requests := a.requests
	a.requests = nil
	return requests
}

// ServeHTTP implements http.Handler.
func (a *AWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		writeError(w, http.StatusBadRequest, "MalformedQueryString", "")
		return
	}
	a.mu.Lock()
	a.requests = append(a.requests, r.Host+" "+form.Get("Action"))
	a.mu.Unlock()
	service := "iam"
	if form.Get("Action") == "GetCallerIdentity" {
		service = "sts"
	}
	principal, err := a.verify(r, body, service)
	if err != nil {
		writeError(w, http.StatusForbidden, "SignatureDoesNotMatch", err.Error()+"\n\nThe Canonical String for this request should have been\nsecret")
		return
	}
	if a.Override != nil {
		a.Override(w, r)
		return
	}
	switch action := form.Get("Action"); action {
	case "GetCallerIdentity":
		writeXML(w, `<GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetCallerIdentityResult><Arn>%s</Arn><UserId>%s</UserId><Account>%s</Account></GetCallerIdentityResult><ResponseMetadata><RequestId>1</RequestId></ResponseMetadata></GetCallerIdentityResponse>`,
			principal.ARN, principal.UserID, strings.Split(principal.ARN, ":")[4])
	case "GetRole", "GetUser":
		a.describe(w, strings.TrimPrefix(action, "Get"), form)
	default:
		writeError(w, http.StatusBadRequest, "InvalidAction", "Could not find operation "+action)
	}
}

// describe serves GetRole and GetUser. Any principal may call them.
func (a *AWS) describe(w http.ResponseWriter, kind string, form url.Values) {
	for _, p := range a.Principals {
		parts := strings.Split(p.ARN, "/")
		name, role := parts[len(parts)-1], strings.Contains(p.ARN, ":assumed-role/")
		if role {
			name = parts[1]
		}
		if name != form.Get(kind+"Name") || role != (kind == "Role") {
			continue
		}
		id, _, _ := strings.Cut(p.UserID, ":")
		var tags strings.Builder
		for name, value := range p.Tags {
			fmt.Fprintf(&tags, "<member><Key>%s</Key><Value>%s</Value></member>", escapeXML(name), escapeXML(value))
		}
		writeXML(w, `<Get%[1]sResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/"><Get%[1]sResult><%[1]s><Path>%[2]s</Path><Arn>arn:aws:iam::%[3]s:%[4]s%[2]s%[5]s</Arn><%[1]sName>%[5]s</%[1]sName><%[1]sId>%[6]s</%[1]sId><Tags>%[7]s</Tags></%[1]s></Get%[1]sResult></Get%[1]sResponse>`,
			kind, p.Path, strings.Split(p.ARN, ":")[4], strings.ToLower(kind), name, id, tags.String())
		return
	}
	writeError(w, http.StatusNotFound, "NoSuchEntity", "The "+kind+" cannot be found.")
}

func escapeXML(text string) string {
	var b bytes.Buffer
	_ = xml.EscapeText(&b, []byte(text))
	return b.String()
}

func writeXML(w http.ResponseWriter, format string, args ...any) {
	w.Header().Set("Content-Type", "text/xml")
	fmt.Fprintf(w, format, args...)
}

func writeError(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "text/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Type>Sender</Type><Code>%s</Code><Message>%s</Message></Error><RequestId>1</RequestId></ErrorResponse>`, code, escapeXML(message))
}

// verify returns the principal that signed a request. See
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv-create-signed-request.html
func (a *AWS) verify(r *http.Request, body []byte, service string) (*Principal, error) {
	fields := map[string]string{}
	for _, f := range strings.Split(strings.TrimPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 "), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(f), "=")
		fields[name] = value
	}
	credential := strings.Split(fields["Credential"], "/")
	date := r.Header.Get("X-Amz-Date")
	signed, err := time.Parse("20060102T150405Z", date)
	if len(credential) != 5 || err != nil || credential[1] != date[:8] || credential[3] != service {
		return nil, errors.New("Credential should be scoped to a valid day and service.")
	}
	if age := time.Since(signed); age > Window {
		return nil, fmt.Errorf("Signature expired: %s is now earlier than the allowed time", date)
	}
	principal := a.Principals[credential[0]]
	if principal == nil {
		return nil, errors.New("The security token included in the request is invalid.")
	}
	names := strings.Split(fields["SignedHeaders"], ";")
	if !slices.IsSorted(names) || !slices.Contains(names, "host") || principal.Session != r.Header.Get("X-Amz-Security-Token") {
		return nil, errors.New("The security token included in the request is invalid, or the host is not signed.")
	}
	canonical := r.Method + "\n" + r.URL.EscapedPath() + "\n" + r.URL.RawQuery + "\n"
	for _, name := range names {
		value := strings.Join(r.Header.Values(name), ",")
		switch name {
		case "host":
			value = r.Host
		case "content-length":
			value = fmt.Sprint(r.ContentLength)
		}
		canonical += name + ":" + strings.Join(strings.Fields(value), " ") + "\n"
	}
	canonical += "\n" + fields["SignedHeaders"] + "\n" + fmt.Sprintf("%x", sha256.Sum256(body))
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, strings.Join(credential[1:], "/"), sha256.Sum256([]byte(canonical)))
	key := mac(mac(mac(mac([]byte("AWS4"+principal.Secret), credential[1]), credential[2]), service), "aws4_request")
	if fmt.Sprintf("%x", mac(key, text)) != fields["Signature"] {
		return nil, errors.New("The request signature we calculated does not match the signature you provided.")
	}
	return principal, nil
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
