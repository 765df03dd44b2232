package apidoc

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"go.yaml.in/yaml/v3"

	"lictor/internal/mesh/configentry"
)

// These tests check what client generators need beyond a valid file. The counterparts suite runs the generators.

// eachNode calls visit for every node of the published file.
func eachNode(t *testing.T, visit func(*yaml.Node)) {
	t.Helper()
	text, err := os.ReadFile(referencePath("openapi.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var tree yaml.Node
	if err := yaml.Unmarshal(text, &tree); err != nil {
		t.Fatal(err)
	}
	var walk func(*yaml.Node)
	walk = func(node *yaml.Node) {
		visit(node)
		for _, child := range node.Content {
			walk(child)
		}
	}
	walk(&tree)
}

// A generator omits a body without a schema, so its client would write an empty value to a key.
func TestEveryBodyHasSchema(t *testing.T) {
	for path, item := range loadOpenAPI(t).Paths.Map() {
		for method, operation := range item.Operations() {
			var contents []openapi3.Content
			if operation.RequestBody != nil {
				contents = append(contents, operation.RequestBody.Value.Content)
			}
			for _, response := range operation.Responses.Map() {
				contents = append(contents, response.Value.Content)
			}
			for _, content := range contents {
				for contentType, media := range content {
					isBinary := contentType == "application/octet-stream" || contentType == "application/x-gzip"
					if media.Schema == nil || isBinary != (media.Schema.Value.Format == "binary") {
						t.Errorf("%s %s: the body of type %s needs a schema, with the format binary only if it is not text", method, path, contentType)
					}
				}
			}
		}
	}
}

// OpenAPI Generator uses 32 bits for a number with no format, or with one that it does not know.
func TestNumbersHave64Bits(t *testing.T) {
	formats, count := map[string]string{"integer": "int64", "number": "double"}, 0
	eachNode(t, func(node *yaml.Node) {
		var s struct {
			Type   yaml.Node
			Format string
		}
		if node.Kind != yaml.MappingNode || node.Decode(&s) != nil {
			return
		}
		for _, kind := range append(s.Type.Content, &s.Type) {
			if want := formats[kind.Value]; want != "" {
				if count++; s.Format != want {
					t.Errorf("line %d: the %s has the format %q, want %q", node.Line, kind.Value, s.Format, want)
				}
			}
		}
	})
	if count == 0 {
		t.Error("found no numbers")
	}
}

// Without a discriminator, a client decodes an entry as the first kind that fits, and drops the other fields.
func TestConfigEntriesAreDecodedByKind(t *testing.T) {
	schemas := loadOpenAPI(t).Components.Schemas
	discriminator := schemas["ConfigEntry"].Value.Discriminator
	if discriminator == nil || discriminator.PropertyName != "Kind" {
		t.Fatalf("ConfigEntry has the discriminator %+v, want one on Kind", discriminator)
	}
	for _, kind := range configentry.Kinds() {
		entry := schemas[strings.TrimPrefix(discriminator.Mapping[kind].Ref, schemaPrefix)]
		if entry == nil || !slices.Equal(entry.Value.Properties["Kind"].Value.Enum, []any{kind}) {
			t.Errorf("the discriminator does not map %s to its schema", kind)
			continue
		}
		if !slices.Contains(entry.Value.Required, "Kind") {
			t.Errorf("%s: Kind must be required", kind)
		}
		if !entry.Value.Properties["Hash"].Value.Type.Is("number") {
			t.Errorf("%s: Hash must be a number, because half of all hashes exceed int64", kind)
		}
	}
}

// The Python and Java tools read YAML 1.1, which has more booleans than YAML 1.2, and numbers in base 60.
func TestStringsAreStringsInYAML11(t *testing.T) {
	otherType := regexp.MustCompile(`(?i)^(y|n|yes|no|on|off|=|[-+]?\d[\d_]*(:[0-5]?\d)+(\.[\d_]*)?)$`)
	eachNode(t, func(node *yaml.Node) {
		if node.Tag == "!!str" && node.Style == 0 && otherType.MatchString(node.Value) {
			t.Errorf("line %d: %s needs quotes", node.Line, node.Value)
		}
	})
}

// openapi-python-client decodes a response as the first content type that it supports. It knows no gzip, and fails on empty JSON.
func TestSnapshotResponsesStartWithOctetStream(t *testing.T) {
	found := 0
	eachNode(t, func(node *yaml.Node) {
		var operation struct {
			ID        string `yaml:"operationId"`
			Responses map[string]struct{ Content yaml.Node }
		}
		if node.Kind != yaml.MappingNode || node.Decode(&operation) != nil || !slices.Contains([]string{"getSnapshot", "putSnapshot"}, operation.ID) {
			return
		}
		found++
		if first := operation.Responses["200"].Content.Content[0].Value; first != "application/octet-stream" {
			t.Errorf("%s: the first content type is %s", operation.ID, first)
		}
	})
	if found != 2 {
		t.Errorf("found %d operations, want 2", found)
	}
}

// A provided root certificate has a random serial number.
func TestSerialNumberMayExceedInt64(t *testing.T) {
	if kind := loadOpenAPI(t).Components.Schemas["CARoot"].Value.Properties["SerialNumber"].Value.Type; !kind.Is("number") {
		t.Errorf("SerialNumber has the type %v, want number", kind)
	}
}

// Python rounds a date-time to microseconds, and the agent refuses an update that changes a token's expiration time.
func TestExpirationTimeIsPlainString(t *testing.T) {
	document := loadOpenAPI(t)
	request := document.Paths.Value("/v1/acl/token/{accessor}").Put.RequestBody.Value.Content["application/json"].Schema
	for _, token := range []*openapi3.SchemaRef{request, document.Components.Schemas["ACLToken"]} {
		if s := token.Value.Properties["ExpirationTime"].Value; !s.Type.Is("string") || s.Format == "date-time" {
			t.Errorf("ExpirationTime has the type %v and the format %q", s.Type, s.Format)
		}
	}
}
