package apidoc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"go.yaml.in/yaml/v3"
)

// A validator checks requests and responses against the published OpenAPI file. It also rejects what the file does not declare.
type validator struct {
	document   *openapi3.T
	operations []operation
}

func newValidator(t *testing.T) *validator {
	t.Helper()
	text, err := os.ReadFile(referencePath("openapi.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var tree map[string]any
	if err := yaml.Unmarshal(text, &tree); err != nil {
		t.Fatal(err)
	}
	forbidOtherFields(tree)
	if text, err = json.Marshal(tree); err != nil {
		t.Fatal(err)
	}
	document, err := openapi3.NewLoader().LoadFromData(text)
	if err != nil {
		t.Fatal(err)
	}
	return &validator{document, operations()}
}

// forbidOtherFields closes every object schema. The published ones are open, so that clients tolerate new fields.
func forbidOtherFields(node any) {
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			forbidOtherFields(child)
		}
	case map[string]any:
		for child := range maps.Values(node) {
			forbidOtherFields(child)
		}
		if node["properties"] != nil {
			node["additionalProperties"] = false
		}
	}
}

// match returns the operation that matches the most characters of the request's path literally, and its path parameters.
// The library's routers do not allow a slash in a parameter.
func (v *validator) match(r request) (best operation, params map[string]string) {
	path, _, _ := strings.Cut(r.target, "?")
	literal := func(o operation) string { return placeholder.ReplaceAllString(o.path, "") }
	for _, o := range v.operations {
		prefix, _, _ := strings.Cut(o.path, "{")
		if o.method != r.method || !strings.HasPrefix(path, prefix) || len(literal(o)) <= len(literal(best)) {
			continue
		}
		pattern := regexp.MustCompile("^" + placeholder.ReplaceAllString(o.path, "(?P<$1>.+)") + "$")
		if values := pattern.FindStringSubmatch(path); values != nil {
			best, params = o, map[string]string{}
			for i, name := range pattern.SubexpNames()[1:] {
				params[name] = values[i+1]
			}
		}
	}
	return best, params
}

// check validates an exchange.
func (v *validator) check(ctx context.Context, r request, got response) error {
	o, pathParams := v.match(r)
	item := v.document.Paths.Value(o.path)
	route := &routers.Route{Spec: v.document, Path: o.path, PathItem: item, Method: o.method, Operation: item.GetOperation(o.method)}
	in := &openapi3filter.RequestValidationInput{
		Request: httptest.NewRequest(r.method, r.target, strings.NewReader(r.body)), PathParams: pathParams, Route: route,
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
	return errors.Join(checkRequest(ctx, in, r.body), checkResponse(ctx, in, got))
}

func checkRequest(ctx context.Context, in *openapi3filter.RequestValidationInput, body string) error {
	declared := in.Route.Operation
	for name := range in.Request.URL.Query() {
		if declared.Parameters.GetByInAndName("query", name) == nil {
			return fmt.Errorf("parameter %s is not declared", name)
		}
	}
	if body != "" {
		if declared.RequestBody == nil {
			return errors.New("no request body is declared")
		}
		for contentType := range declared.RequestBody.Value.Content {
			in.Request.Header.Set("Content-Type", contentType)
		}
	}
	return openapi3filter.ValidateRequest(ctx, in)
}

func checkResponse(ctx context.Context, in *openapi3filter.RequestValidationInput, got response) error {
	declared := in.Route.Operation.Responses.Status(got.status)
	if declared == nil {
		declared = in.Route.Operation.Responses.Default()
	}
	contentType, _, _ := mime.ParseMediaType(got.header.Get("Content-Type"))
	if got.body != "" && declared.Value.Content[contentType] == nil {
		return fmt.Errorf("no body of type %s is declared for status %d", contentType, got.status)
	}
	media := declared.Value.Content[contentType]
	isOpaque := media != nil && contentType != "application/json" && media.Schema.Value.Type.Is("string") // the library decodes few such types
	return openapi3filter.ValidateResponse(ctx, &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: got.status, Header: got.header, Body: io.NopCloser(strings.NewReader(got.body)),
		Options: &openapi3filter.Options{IncludeResponseStatus: true, ExcludeResponseBody: isOpaque},
	})
}

func TestValidatorRejectsUndeclaredInput(t *testing.T) {
	v := newValidator(t)
	for _, c := range []struct {
		target, body string
		valid        bool
	}{
		{"/v1/health/service/web?passing", `[{"Node": {"Node": "n1"}}]`, true},
		{"/v1/health/service/web?other", `[]`, false},
		{"/v1/health/service/web", `[{"Other": 1}]`, false},
		{"/v1/health/service/web", `[{"Node": {"Other": 1}}]`, false},
		{"/v1/health/service/web", `[{"Node": {"Node": 1}}]`, false},
		{"/v1/health/service/web", `null`, false},
		{"/v1/config/mesh/mesh", `{"Kind": "mesh"}`, true},
		{"/v1/config/mesh/mesh", `{"Kind": "mesh", "Splits": []}`, false},
	} {
		got := response{http.StatusOK, http.Header{"Content-Type": {"application/json"}}, c.body}
		if err := v.check(t.Context(), request{method: "GET", target: c.target}, got); (err == nil) != c.valid {
			t.Errorf("%s returning %s: got error %v, want valid = %t", c.target, c.body, err, c.valid)
		}
	}
}
