package apidoc

import (
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"lictor/internal/auth"
	"lictor/internal/auth/awsiam"
	"lictor/internal/test/kit/goterms"
)

// A mistake is a JSON value with one field of the wrong type.
type mistake struct{ path, json string }

// mistakes returns some for s itself, and for each field below it. open lists the shared schemas around s, which may contain themselves.
func (set *schemaSet) mistakes(s *schema, open ...string) []mistake {
	if s.ref != "" {
		if slices.Contains(open, s.ref) {
			return []mistake{{"", "true"}}
		}
		return set.mistakes(set.shared[s.ref], append(slices.Clip(open), s.ref)...)
	}
	var all []mistake
	below := func(inner *schema, step, opening, closing string) {
		for _, m := range set.mistakes(inner, open...) {
			all = append(all, mistake{step + m.path, opening + m.json + closing})
		}
	}
	switch {
	case s.byKind != nil:
		for _, entry := range s.anyOf {
			fields := set.shared[entry.ref].fields // Kind and Name come first
			for _, f := range fields[2:] {
				if slices.Contains([]string{"Hash", "CreateIndex", "ModifyIndex"}, f.name) { // a write ignores them
					continue
				}
				below(f.schema, "."+f.name, fmt.Sprintf(`{"Kind": %q, "Name": "a", %q: `, fields[0].schema.constant, f.name), "}")
			}
		}
		return all
	case s.kind == "" && s.anyOf == nil: // any value
		return nil
	case s.format == "byte": // a config entry takes any string as bytes
		return []mistake{{"", "[[true]]"}}
	case s.kind == "array":
		below(s.element, "[0]", "[", "]")
		return append(all, mistake{"", `{"K": []}`})
	case s.element != nil:
		below(s.element, ".K", `{"K": `, "}")
	}
	for _, f := range s.fields {
		below(f.schema, "."+f.name, fmt.Sprintf(`{%q: `, f.name), "}")
	}
	if s.kind != "string" || s.format != "" {
		all = append(all, mistake{"", `"90%"`})
	}
	return append(all, mistake{"", "[[true]]"})
}

type refusalChecker struct {
	*server
	schemas *schemaSet
	sent    int
}

func newRefusalChecker(t *testing.T) *refusalChecker {
	s := startServer(t, serverConfig)
	s.await(request{"PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "` + managementToken + `"}`, ""}, "SecretID")
	return &refusalChecker{server: s, schemas: newSchemaSet(moduleRoot)}
}

// check sends a request, and fails if an error shows Go's internals.
func (c *refusalChecker) check(method, target, body string) response {
	c.t.Helper()
	c.sent++
	got := c.send(request{method, target, body, managementToken})
	if term := goterms.Find(got.body); got.status >= 400 && term != "" {
		c.t.Errorf("%s %s %s: the error shows %q: %v", method, target, body, term, got)
	}
	return got
}

// checkMistake also requires a refusal that names the field.
func (c *refusalChecker) checkMistake(method, target string, m mistake) {
	c.t.Helper()
	got := c.check(method, target, m.json)
	path := strings.TrimPrefix(m.path, ".")
	if got.status == http.StatusOK || !strings.Contains(strings.ReplaceAll(got.body, "[K]", ".K"), path) {
		c.t.Errorf("%s %s %s: want an error about %s, got %v", method, target, m.json, path, got)
	}
}

// target returns the operation's path with a value for its placeholders.
func (o operation) target(value string) string { return placeholder.ReplaceAllString(o.path, value) }

// validTarget returns a target with which the operation gets as far as decoding its body.
func (o operation) validTarget() string {
	if strings.HasPrefix(o.path, "/v1/acl/templated-policy/") {
		return o.target("builtin/service")
	}
	query := url.Values{}
	for _, p := range o.Params {
		if p.IsRequired {
			query.Set(p.Name, "a")
		}
	}
	return o.target(managementToken) + "?" + query.Encode()
}

func TestWrongTypesInBodiesAreExplained(t *testing.T) {
	c := newRefusalChecker(t)
	for _, o := range operations() {
		if !o.takesJSON() {
			continue
		}
		body, _ := o.requestBody()
		for _, m := range c.schemas.mistakes(c.schemas.body(body)) {
			if m.path == ".Config" && strings.HasPrefix(o.path, "/v1/acl/auth-method") { // it is decoded after Name and Type are checked
				m.json = strings.Replace(m.json, "{", `{"Name": "`+managementToken+`", "Type": "jwt", `, 1)
				m.path = "config"
			}
			c.checkMistake(o.method, o.validTarget(), m)
		}
	}
	if c.sent < 2000 {
		t.Errorf("only %d bodies were sent", c.sent)
	}
}

// The route table declares these objects as arbitrary JSON.
func TestWrongTypesInNestedConfigurationsAreExplained(t *testing.T) {
	c := newRefusalChecker(t)
	type kubernetes struct{ Host, CACert, ServiceAccountJWT string }
	for kind, config := range map[string]any{"jwt": auth.JWTConfig{}, "oidc": auth.JWTConfig{}, "aws-iam": awsiam.Config{}, "kubernetes": kubernetes{}} {
		for f := range fieldNames(reflect.TypeOf(config)) {
			for _, value := range []string{"[[true]]", "1.5"} {
				c.checkMistake("PUT", "/v1/acl/auth-method", mistake{f, fmt.Sprintf(`{"Name": "a", "Type": %q, "Config": {%q: %s}}`, kind, f, value)})
			}
		}
	}
	for _, provider := range []string{"consul", "vault"} {
		c.checkMistake("PUT", "/v1/connect/ca/configuration", mistake{"Config", fmt.Sprintf(`{"Provider": %q, "Config": 1}`, provider)})
	}
	for _, key := range []string{"LeafCertTTL", "IntermediateCertTTL", "RootCertTTL", "CSRMaxPerSecond", "CSRMaxConcurrent", "PrivateKeyType", "PrivateKeyBits"} {
		c.checkMistake("PUT", "/v1/connect/ca/configuration", mistake{key, fmt.Sprintf(`{"Provider": "consul", "Config": {%q: [[true]]}}`, key)})
	}
}

func fieldNames(t reflect.Type) map[string]bool {
	names := map[string]bool{}
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() && !f.Anonymous && f.Tag.Get("json") != "-" {
			names[f.Name] = true
		}
	}
	return names
}

func TestWrongParametersAreExplained(t *testing.T) {
	c := newRefusalChecker(t)
	for _, o := range operations() {
		body := ""
		if o.takesJSON() {
			body = "{}"
		}
		if strings.Contains(o.path, "{id}") || strings.Contains(o.path, "{accessor}") {
			c.check(o.method, o.target("truncated"), body)
		}
		for _, p := range o.allParams() {
			isNumberOrBoolean := p.Type == "integer" || p.Type == "boolean"
			if isNumberOrBoolean || o.method == "GET" { // a write would accept any other value
				c.check(o.method, o.target("a")+"?"+p.Name+"=90%25", body)
			}
		}
	}
	c.check("GET", "/v1/catalog/service/a?filter=ServicePort==abc", "")
}
