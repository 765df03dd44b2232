package awsiam

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
)

// A request is one that somebody signs, or has signed, for others to send.
type request struct {
	method  string
	address *url.URL // that it is signed for
	header  http.Header
	body    string
}

// Names of the parts of a proof, in JSON. All but the method are in base64.
const (
	methodPart  = "iam_http_request_method"
	addressPart = "iam_request_url"
	headersPart = "iam_request_headers"
	bodyPart    = "iam_request_body"
)

// embeddedHeader begins the names of those headers of a request to STS that have the parts of one to IAM.
const embeddedHeader = "X-Consul-Iam-Getentity-"

// maxProof bounds a proof, in bytes.
const maxProof = 64 << 10

// parseProof reads a request as it is given on. Nothing of it is checked but its form.
func parseProof(bearer string) (*request, error) {
	if len(bearer) > maxProof {
		return nil, fmt.Errorf("the bearer token is longer than %d bytes", maxProof)
	}
	parts, err := members[string](bearer)
	if err != nil {
		return nil, fmt.Errorf("the bearer token %w", err)
	}
	for _, name := range []string{addressPart, headersPart, bodyPart} {
		plain, err := base64.StdEncoding.DecodeString(parts[name])
		if err != nil {
			return nil, fmt.Errorf("the bearer token: %s is not in base64", name)
		}
		parts[name] = string(plain)
	}
	return newRequest(parts[methodPart], parts[addressPart], parts[headersPart], parts[bodyPart])
}

// embedded is the request to IAM that one to STS carries. Only signed headers of the latter are looked at, once it was checked.
func (r *request) embedded() (*request, error) {
	parts := map[string]string{}
	for _, name := range []string{"Method", "Url", "Headers", "Body"} {
		if parts[name] = r.header.Get(embeddedHeader + name); parts[name] == "" {
			return nil, errors.New("the bearer token has no signed request to IAM, which this auth method needs (-aws-include-entity)")
		}
	}
	return newRequest(parts["Method"], parts["Url"], parts["Headers"], parts["Body"])
}

func newRequest(method, address, headers, body string) (*request, error) {
	r := &request{method: method, header: http.Header{}, body: body}
	var err error
	if r.address, err = url.Parse(address); err != nil || r.address.Host == "" || r.address.User != nil || r.address.RawQuery != "" || r.address.Fragment != "" || r.address.ForceQuery {
		return nil, errors.New("the URL of a signed request must have a host and no query string")
	}
	all, err := members[[]string](headers)
	if err != nil {
		return nil, fmt.Errorf("the header list of a signed request %w", err)
	}
	for name, values := range all {
		if len(values) != 1 || strings.ContainsFunc(values[0], func(c rune) bool { return c < ' ' || c == 0x7f }) {
			return nil, errors.New("each header of a signed request must have one single-line value")
		}
		r.header[textproto.CanonicalMIMEHeaderKey(name)] = values
	}
	return r, nil
}

// members reads a JSON object in which no name comes twice, in whatever case: nobody is to read another one of two.
func members[T any](text string) (map[string]T, error) {
	d := json.NewDecoder(strings.NewReader(text))
	odd := errors.New("is not a JSON object of the expected form")
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return nil, odd
	}
	all, seen := map[string]T{}, map[string]bool{}
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return nil, odd
		}
		name, _ := t.(string)
		var value T
		if err := d.Decode(&value); err != nil {
			return nil, odd
		}
		if folded := strings.ToLower(name); seen[folded] {
			return nil, fmt.Errorf("has %q twice", name)
		} else {
			seen[folded] = true
		}
		all[name] = value
	}
	if _, err := d.Token(); err != nil || d.More() {
		return nil, odd
	}
	return all, nil
}

// allowedHeaders are those that AWS's libraries and Consul's clients sign. None of them changes what is asked for, or in which form
// the answer comes.
var allowedHeaders = []string{"Accept-Encoding", "Amz-Sdk-Invocation-Id", "Amz-Sdk-Request", "Content-Length", "Content-Type", "Host", "User-Agent",
	"X-Amz-Content-Sha256", "X-Amz-Date", "X-Amz-Security-Token", "X-Amz-User-Agent",
	serverIDHeader, embeddedHeader + "Method", embeddedHeader + "Url", embeddedHeader + "Headers", embeddedHeader + "Body"}

// keepSigned leaves the signature and the headers that it covers, which must be allowed ones: what is not signed is not sent on.
func (r *request) keepSigned(service string, allowed []string) error {
	signature := r.header.Get("Authorization")
	names, err := signedHeaders(signature, service)
	if err != nil {
		return err
	}
	kept := http.Header{"Authorization": {signature}, "Content-Type": {formType}}
	for _, name := range names {
		name = textproto.CanonicalMIMEHeaderKey(name)
		value, there := r.header[name]
		switch {
		case !slices.Contains(allowed, name):
			return fmt.Errorf("the header %q is signed but not allowed: add it to AllowedSTSHeaderValues", name)
		case name == "Host" || name == "Content-Length": // which every request has of its own
		case !there:
			return fmt.Errorf("the header %q is signed but missing", name)
		default:
			kept[name] = value
		}
	}
	r.header = kept
	return nil
}

// signedHeaders reads what a signature covers. It must cover the host and the time, and be for a service.
func signedHeaders(signature, service string) ([]string, error) {
	odd := errors.New("no AWS Signature Version 4 that covers host and x-amz-date")
	fields, ok := strings.CutPrefix(signature, algorithm+" ")
	parts := strings.Split(fields, ",")
	if !ok || len(parts) != 3 {
		return nil, odd
	}
	for i, name := range []string{"Credential=", "SignedHeaders=", "Signature="} {
		if parts[i], ok = strings.CutPrefix(strings.TrimSpace(parts[i]), name); !ok {
			return nil, odd
		}
	}
	scope := strings.Split(parts[0], "/") // key, day, region, service, "aws4_request"
	names := strings.Split(parts[1], ";")
	if len(scope) < 5 || !slices.Contains(names, "host") || !slices.Contains(names, "x-amz-date") {
		return nil, odd
	}
	if scope[len(scope)-2] != service {
		return nil, fmt.Errorf("signed for a service other than %s", service)
	}
	return names, nil
}

// formType is how requests to STS and IAM are written.
const formType = "application/x-www-form-urlencoded"

// checkForm tells whether a request asks for one of some actions, and for nothing else.
func (r *request) checkForm(actions []string) error {
	kind, _, err := mime.ParseMediaType(r.header.Get("Content-Type"))
	if err != nil || kind != formType {
		return errors.New("header Content-Type must be " + formType)
	}
	form, err := url.ParseQuery(r.body)
	if err != nil {
		return errors.New("body is not form-encoded")
	}
	action := form.Get("Action")
	if !slices.Contains(actions, action) {
		return fmt.Errorf("action must be %s", strings.Join(actions, " or "))
	}
	needed := map[string]string{"GetRole": "RoleName", "GetUser": "UserName"}[action]
	for name, values := range form {
		if len(values) != 1 || name != "Action" && name != "Version" && name != needed {
			return fmt.Errorf("body has a duplicate or unexpected parameter for %s", action)
		}
	}
	if needed != "" && form.Get(needed) == "" {
		return fmt.Errorf("body lacks %s", needed)
	}
	return nil
}
