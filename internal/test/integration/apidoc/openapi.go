package apidoc

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"lictor/httpapi/spec"
)

const generatedNote = "Generated from the route table in httpapi by `go test ./internal/test/integration/apidoc -run TestReference -update`. Do not edit."

const openAPIDescription = "The HTTP API of a Lictor agent. [api.md](api.md) explains tokens, blocking queries, consistency modes, " +
	"caching, filters and errors. Later releases may add fields to responses."

// OpenAPI returns docs/reference/openapi.yaml. root is the module's directory.
func OpenAPI(root string) ([]byte, error) {
	set := newSchemaSet(root)
	paths := map[string]object{}
	var tags []object
	for _, o := range operations() {
		if len(tags) == 0 || tags[len(tags)-1]["name"] != o.family {
			tags = append(tags, object{"name": o.family})
		}
		if paths[o.path] == nil {
			paths[o.path] = object{}
		}
		paths[o.path][strings.ToLower(o.method)] = set.operation(o)
	}
	return encodeYAML(struct {
		OpenAPI    string            `json:"openapi"`
		Info       object            `json:"info"`
		Servers    []object          `json:"servers"`
		Security   []object          `json:"security"`
		Tags       []object          `json:"tags"`
		Paths      map[string]object `json:"paths"`
		Components object            `json:"components"`
	}{
		OpenAPI:    "3.1.0",
		Info:       object{"title": "Lictor HTTP API", "version": "1", "description": openAPIDescription},
		Servers:    []object{{"url": "http://127.0.0.1:8500"}},
		Security:   []object{{"TokenHeader": []string{}}, {"BearerToken": []string{}}, {}},
		Tags:       tags,
		Paths:      paths,
		Components: set.components(),
	})
}

// encodeYAML writes the JSON form of a document as YAML in block style.
func encodeYAML(document any) ([]byte, error) {
	text, err := json.Marshal(document)
	if err != nil {
		return nil, err
	}
	var tree yaml.Node
	if err := yaml.Unmarshal(text, &tree); err != nil {
		return nil, err
	}
	restyle(&tree)
	out := bytes.NewBufferString("# " + generatedNote + "\n")
	encoder := yaml.NewEncoder(out)
	encoder.SetIndent(2)
	if err := encoder.Encode(&tree); err != nil {
		return nil, err
	}
	err = encoder.Close()
	return out.Bytes(), err
}

// oldBoolean matches the words that YAML 1.1, which many tools read, takes for booleans.
var oldBoolean = regexp.MustCompile(`(?i)^(y|n|yes|no|on|off)$`)

// restyle removes needless quotes, and keeps only short collections of scalars on one line.
func restyle(node *yaml.Node) {
	node.Style = 0
	if oldBoolean.MatchString(node.Value) {
		node.Style = yaml.DoubleQuotedStyle
	}
	flat, length := true, 0
	for _, child := range node.Content {
		restyle(child)
		flat = flat && child.Kind == yaml.ScalarNode
		length += len(child.Value)
	}
	if node.Kind != yaml.ScalarNode && flat && length < 60 {
		node.Style = yaml.FlowStyle
	}
}

func (set *schemaSet) components() object {
	parameters := object{}
	for _, f := range features {
		for _, p := range f.params {
			parameters[p.Name] = queryParameter(p)
		}
	}
	header := func(kind, text string) object { return object{"description": text, "schema": &schema{kind: kind}} }
	return object{
		"schemas":    set.shared,
		"parameters": parameters,
		"headers":    object{"Index": header("string", "The value of `index` for the next blocking query: an unsigned 64-bit integer.")},
		"responses": object{"Error": object{
			"description": "The request failed. The body, if there is one, is the message.",
			"headers":     object{"X-Lictor-Error-Reason": header("string", "The cause, for programs.")},
			"content":     set.content(spec.Text),
		}},
		"securitySchemes": object{
			"TokenHeader": object{"type": "apiKey", "in": "header", "name": "X-Consul-Token"},
			"BearerToken": object{"type": "http", "scheme": "bearer"},
		},
	}
}

var word = regexp.MustCompile(`\{?\w+`)

// id returns the operationId, such as getKvByKey.
func (o operation) id() string {
	id := strings.ToLower(o.method)
	for _, w := range word.FindAllString(strings.TrimPrefix(o.path, "/v1/"), -1) {
		if name, ok := strings.CutPrefix(w, "{"); ok {
			w = "By" + capitalize(name)
		}
		id += capitalize(w)
	}
	return id
}

func (set *schemaSet) operation(o operation) object {
	out := object{
		"operationId": o.id(),
		"tags":        []string{o.family},
		"summary":     o.purpose(),
		"description": o.Summary + "\n\nPermission: " + cmp.Or(o.Permission, "None."),
		"responses":   set.responses(o),
	}
	if parameters := o.parameters(); parameters != nil {
		out["parameters"] = parameters
	}
	if body, optional := o.requestBody(); body != nil {
		out["requestBody"] = object{"required": !optional, "content": set.content(body)}
	}
	return out
}

func (o operation) parameters() []object {
	var all []object
	for _, match := range placeholder.FindAllStringSubmatch(o.path, -1) {
		text := pathParams[match[1]]
		if text == "" {
			panic(fmt.Sprintf("%v: add %s to pathParams", o, match[0]))
		}
		all = append(all, object{"name": match[1], "in": "path", "required": true, "description": text, "schema": &schema{kind: "string"}})
	}
	for i, p := range o.allParams() {
		if i < len(o.Params) {
			all = append(all, queryParameter(p))
		} else {
			all = append(all, object{"$ref": "#/components/parameters/" + p.Name})
		}
	}
	return all
}

func queryParameter(p spec.Param) object {
	out := object{"name": p.Name, "in": "query", "description": p.Text}
	value := &schema{kind: p.Type}
	if p.Type == "flag" {
		// Some flags of KV reads count as set whatever their value, so a generated client must not send "false".
		out["allowEmptyValue"], out["schema"] = true, object{"type": "string", "enum": []string{"", "true"}}
		return out
	}
	if p.IsRepeated {
		value = &schema{kind: "array", element: value}
	}
	if p.IsRequired {
		out["required"] = true
	}
	out["schema"] = value
	return out
}

// responses merges the variants that have the same status.
func (set *schemaSet) responses(o operation) object {
	bodies, conditions := map[int][]any{}, map[int][]string{}
	for _, v := range o.responses() {
		conditions[v.Status] = append(conditions[v.Status], cmp.Or(v.When, "Success")+".")
		if v.Body != nil {
			bodies[v.Status] = append(bodies[v.Status], v.Body)
		}
	}
	all := object{"default": object{"$ref": "#/components/responses/Error"}}
	for status, when := range conditions {
		response := object{"description": when[0]}
		if len(when) > 1 {
			response["description"] = when[0] + " Other forms: " + strings.Join(when[1:], " ")
		}
		if status >= 400 { // an ordinary error can have the same status
			bodies[status] = append(bodies[status], spec.Text)
		}
		if bodies[status] != nil {
			content := set.content(bodies[status]...)
			response["content"] = content
			if status < 400 && len(bodies[status]) < len(when) {
				response["content"] = optionalJSON{binaryBody(), content["application/json"]}
			}
		}
		if o.Features.Has(spec.Blocking) {
			response["headers"] = object{"X-Consul-Index": object{"$ref": "#/components/headers/Index"}}
		}
		all[strconv.Itoa(status)] = response
	}
	return all
}

// optionalJSON is the content of a response that is empty or JSON. Generators decode the first type, and an empty body is not JSON.
type optionalJSON struct {
	Empty object `json:"application/octet-stream"`
	JSON  any    `json:"application/json"`
}

func binaryBody() object { return object{"schema": &schema{kind: "string", format: "binary"}} }

// content describes alternative bodies by content type. Each has a schema, because generators omit a body without one.
func (set *schemaSet) content(bodies ...any) object {
	out := object{}
	var forms []*schema
	for _, body := range bodies {
		switch media, ok := body.(spec.Media); {
		case media == spec.Binary || media == "application/x-gzip":
			// openapi-python-client omits a gzip body, unless it is also declared as plain bytes.
			out[string(media)], out[string(spec.Binary)] = binaryBody(), binaryBody()
		case ok:
			out[string(media)] = object{"schema": &schema{kind: "string"}}
		default:
			forms = append(forms, set.body(body))
		}
	}
	switch {
	case len(forms) == 1:
		out["application/json"] = object{"schema": forms[0]}
	case len(forms) > 1:
		out["application/json"] = object{"schema": &schema{anyOf: forms}}
	}
	return out
}
