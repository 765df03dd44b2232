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

// A request is an HTTP request that a client signs and a server sends.
type request struct {
	method  string
	address *url.URL // the URL that the signature covers
	header  http.Header
	body    string
}

// JSON field names of a bearer token. All values but the method are base64-encoded.
const (
	methodField  = "iam_http_request_method"
	urlField     = "iam_request_url"
	headersField = "iam_request_headers"
	bodyField    = "iam_request_body"
)

// embeddedHeader is the prefix of the STS request headers that carry an IAM request.
const embeddedHeader = "X-Consul-Iam-Getentity-"

const maxTokenSize = 64 << 10 // bytes

// parseBearerToken decodes the request in a bearer token. It checks only the syntax.
func parseBearerToken(bearer string) (*request, error) {
	if len(bearer) > maxTokenSize {
		return nil, fmt.Errorf("the bearer token is longer than %d bytes", maxTokenSize)
	}
	parts, err := decodeObject[string](bearer)
	if err != nil {
		return nil, fmt.Errorf("the bearer token %w", err)
	}
	for _, name := range []string{urlField, headersField, bodyField} {
		decoded, err := base64.StdEncoding.DecodeString(parts[name])
		if err != nil {
			return nil, fmt.Errorf("the bearer token: %s is not in base64", name)
		}
		parts[name] = string(decoded)
	}
	return newRequest(parts[methodField], parts[urlField], parts[headersField], parts[bodyField])
}

// embedded returns the IAM request in the headers of an STS request. Validate r first, so that only signed headers remain.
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
	decoded, err := decodeObject[[]string](headers)
	if err != nil {
		return nil, fmt.Errorf("the header list of a signed request %w", err)
	}
	for name, values := range decoded {
		if len(values) != 1 || strings.ContainsFunc(values[0], func(c rune) bool { return c < ' ' || c == 0x7f }) {
			return nil, errors.New("each header of a signed request must have one single-line value")
		}
		r.header[textproto.CanonicalMIMEHeaderKey(name)] = values
	}
	return r, nil
}

// decodeObject decodes a JSON object. It rejects duplicate keys, ignoring case, so that two parsers cannot pick different values.
func decodeObject[T any](text string) (map[string]T, error) {
	d := json.NewDecoder(strings.NewReader(text))
	errMalformed := errors.New("is not a JSON object of the expected form")
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return nil, errMalformed
	}
	object, seen := map[string]T{}, map[string]bool{}
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return nil, errMalformed
		}
		name, _ := t.(string)
		var value T
		if err := d.Decode(&value); err != nil {
			return nil, errMalformed
		}
		if folded := strings.ToLower(name); seen[folded] {
			return nil, fmt.Errorf("has %q twice", name)
		} else {
			seen[folded] = true
		}
		object[name] = value
	}
	if _, err := d.Token(); err != nil || d.More() {
		return nil, errMalformed
	}
	return object, nil
}

// allowedHeaders are the headers that AWS SDKs and Consul clients sign. None changes the action or the response format.
var allowedHeaders = []string{"Accept-Encoding", "Amz-Sdk-Invocation-Id", "Amz-Sdk-Request", "Content-Length", "Content-Type", "Host", "User-Agent",
	"X-Amz-Content-Sha256", "X-Amz-Date", "X-Amz-Security-Token", "X-Amz-User-Agent",
	serverIDHeader, embeddedHeader + "Method", embeddedHeader + "Url", embeddedHeader + "Headers", embeddedHeader + "Body"}

// stripUnsigned removes the headers that the signature does not cover. It fails if a signed header is missing or not allowed.
func (r *request) stripUnsigned(service string, allowed []string) error {
	signature := r.header.Get("Authorization")
	names, err := signedHeaders(signature, service)
	if err != nil {
		return err
	}
	signed := http.Header{"Authorization": {signature}, "Content-Type": {formType}}
	for _, name := range names {
		name = textproto.CanonicalMIMEHeaderKey(name)
		value, present := r.header[name]
		switch {
		case !slices.Contains(allowed, name):
			return fmt.Errorf("the header %q is signed but not allowed: add it to AllowedSTSHeaderValues", name)
		case name == "Host" || name == "Content-Length": // net/http sets these
		case !present:
			return fmt.Errorf("the header %q is signed but missing", name)
		default:
			signed[name] = value
		}
	}
	r.header = signed
	return nil
}

// signedHeaders returns the header names that an Authorization value covers. They must include host and x-amz-date, and the
// signature must be scoped to service.
func signedHeaders(signature, service string) ([]string, error) {
	errMalformed := errors.New("no AWS Signature Version 4 that covers host and x-amz-date")
	fields, ok := strings.CutPrefix(signature, algorithm+" ")
	parts := strings.Split(fields, ",")
	if !ok || len(parts) != 3 {
		return nil, errMalformed
	}
	for i, name := range []string{"Credential=", "SignedHeaders=", "Signature="} {
		if parts[i], ok = strings.CutPrefix(strings.TrimSpace(parts[i]), name); !ok {
			return nil, errMalformed
		}
	}
	scope := strings.Split(parts[0], "/") // key, day, region, service, "aws4_request"
	names := strings.Split(parts[1], ";")
	if len(scope) < 5 || !slices.Contains(names, "host") || !slices.Contains(names, "x-amz-date") {
		return nil, errMalformed
	}
	if scope[len(scope)-2] != service {
		return nil, fmt.Errorf("signed for a service other than %s", service)
	}
	return names, nil
}

const formType = "application/x-www-form-urlencoded"

// checkForm returns an error unless the body requests one of actions and has only the parameters of that action.
func (r *request) checkForm(actions []string) error {
	mediaType, _, err := mime.ParseMediaType(r.header.Get("Content-Type"))
	if err != nil || mediaType != formType {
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
	required := map[string]string{"GetRole": "RoleName", "GetUser": "UserName"}[action]
	for name, values := range form {
		if len(values) != 1 || name != "Action" && name != "Version" && name != required {
			return fmt.Errorf("body has a duplicate or unexpected parameter for %s", action)
		}
	}
	if required != "" && form.Get(required) == "" {
		return fmt.Errorf("body lacks %s", required)
	}
	return nil
}
