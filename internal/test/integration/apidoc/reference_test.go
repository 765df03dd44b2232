package apidoc

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"lictor/httpapi"
)

var update = flag.Bool("update", false, "rewrite the generated files in docs/reference")

const moduleRoot = "../../../.."

func referencePath(name string) string { return filepath.Join(moduleRoot, "docs", "reference", name) }

func TestReferenceIsCurrent(t *testing.T) {
	openAPI, err := OpenAPI(moduleRoot)
	if err != nil {
		t.Fatal(err)
	}
	endpoints, types := Markdown(moduleRoot)
	for name, want := range map[string][]byte{"openapi.yaml": openAPI, "endpoints.md": endpoints, typesPage: types} {
		if *update {
			if err := os.WriteFile(referencePath(name), want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(referencePath(name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("docs/reference/%s is outdated: run go test ./internal/test/integration/apidoc -run TestReference -update", name)
		}
	}
}

// loadOpenAPI reads the published file with an independent library.
func loadOpenAPI(t *testing.T) *openapi3.T {
	t.Helper()
	document, err := openapi3.NewLoader().LoadFromFile(referencePath("openapi.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return document
}

func TestOpenAPIFileIsValid(t *testing.T) {
	if err := loadOpenAPI(t).Validate(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// A generator merges a response's content types, so one without a schema makes the whole result untyped.
func TestTextResponsesAreStrings(t *testing.T) {
	for path, item := range loadOpenAPI(t).Paths.Map() {
		for method, operation := range item.Operations() {
			for status, response := range operation.Responses.Map() {
				if text := response.Value.Content["text/plain"]; text != nil && (text.Schema == nil || !text.Schema.Value.Type.Is("string")) {
					t.Errorf("%s %s: the text of response %s is not declared as a string", method, path, status)
				}
			}
		}
	}
}

func TestEveryRouteIsDescribed(t *testing.T) {
	for _, e := range httpapi.Endpoints() {
		for _, method := range e.Methods {
			if len(e.Operations[method]) == 0 {
				t.Errorf("%s %s declares no operation", method, e.Path)
			}
			for _, o := range e.Operations[method] {
				if !strings.HasSuffix(o.Summary, ".") {
					t.Errorf("%s %s needs a Summary in full sentences", method, e.Path)
				}
				if isPrefix := strings.HasSuffix(e.Path, "/"); isPrefix != (o.Path != "") {
					t.Errorf("%s %s: prefix routes, and only those, need a Path", method, e.Path)
				}
			}
		}
	}
}
