package apidoc

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"lictor/httpapi/spec"
)

const typesPage = "api-types.md"

const endpointsIntro = `# HTTP API endpoints

<!-- %s -->

[HTTP API](api.md) explains the conventions, and [HTTP API types](api-types.md) lists the fields of the bodies.
[openapi.yaml](openapi.yaml) describes the same operations for tools.
"Filtered" means that a token without the permission gets fewer results instead of a denial.

`

const typesIntro = `# HTTP API types

<!-- %s -->

These are the JSON bodies of the [endpoints](endpoints.md). A request may omit the fields that it does not need, and those that the server sets,
such as ` + "`CreateIndex` and `ModifyIndex`" + `. A response may omit an empty field or set it to null.

A *duration* is a string such as "10s" or a number of nanoseconds. A *time* is an RFC 3339 string, and *base64* is a string that encodes bytes.
`

// Markdown returns docs/reference/endpoints.md and docs/reference/api-types.md. root is the module's directory.
func Markdown(root string) (endpoints, types []byte) {
	set := newSchemaSet(root)
	page := fmt.Appendf(nil, endpointsIntro, generatedNote)
	var families []string
	byFamily := map[string][]operation{}
	for _, o := range operations() {
		if byFamily[o.family] == nil {
			families = append(families, o.family)
			page = fmt.Appendf(page, "- [%s](#%s)\n", o.family, anchor(o.family))
		}
		byFamily[o.family] = append(byFamily[o.family], o)
	}
	for _, family := range families {
		page = fmt.Appendf(page, "\n## %s\n\n| Operation | Purpose |\n|---|---|\n", family)
		for _, o := range byFamily[family] {
			page = fmt.Appendf(page, "| [`%v`](#%s) | %s |\n", o, anchor(o.String()), o.purpose())
		}
		for _, o := range byFamily[family] {
			page = set.appendOperation(page, o)
		}
	}
	return page, set.typesPage()
}

var notInAnchor = regexp.MustCompile(`[^a-z0-9 _-]`)

func anchor(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

func (set *schemaSet) appendOperation(page []byte, o operation) []byte {
	page = fmt.Appendf(page, "\n### `%v`\n\n%s\n", o, o.Summary)
	if o.Features.Has(spec.NotImplemented) {
		return page
	}
	page = fmt.Appendf(page, "\n- **Permission:** %s\n", cmp.Or(o.Permission, "None."))
	var supported []string
	for _, f := range features {
		if o.Features.Has(f.feature) {
			supported = append(supported, fmt.Sprintf("[%s](api.md#%s)", f.name, f.anchor))
		}
	}
	if supported != nil {
		page = fmt.Appendf(page, "- **Supports:** %s\n", strings.Join(supported, ", "))
	}
	if body, _ := o.requestBody(); body != nil {
		page = fmt.Appendf(page, "- **Request:** %s\n", set.describeBody(body))
	}
	page = fmt.Appendf(page, "- **Response:** %s\n", set.describeBody(o.Response))
	for _, v := range o.Variants {
		page = fmt.Appendf(page, "  - %s (%d): %s\n", v.When, v.Status, set.describeBody(v.Body))
	}
	return appendParams(page, o)
}

func appendParams(page []byte, o operation) []byte {
	var rows []byte
	for _, match := range placeholder.FindAllStringSubmatch(o.path, -1) {
		rows = fmt.Appendf(rows, "| `%s` | in the path | %s |\n", match[0], pathParams[match[1]])
	}
	for _, p := range o.Params {
		kind := p.Type
		if p.IsRequired {
			kind += ", required"
		}
		if p.IsRepeated {
			kind += ", repeatable"
		}
		rows = fmt.Appendf(rows, "| `%s` | %s | %s |\n", p.Name, kind, p.Text)
	}
	if rows == nil {
		return page
	}
	return fmt.Appendf(page, "\n| Parameter | Type | Meaning |\n|---|---|---|\n%s", rows)
}

func (set *schemaSet) describeBody(body any) string {
	if body == nil {
		return "empty"
	}
	if media, ok := body.(spec.Media); ok {
		return "`" + string(media) + "`"
	}
	return describe(set.body(body), typesPage)
}

// formatNames are the formats that the reference shows in place of the JSON type.
var formatNames = map[string]string{
	"byte": "base64", "date-time": "time", "rfc3339": "time", "go-duration": "duration", "nanoseconds": "nanoseconds", "uint64": "integer",
}

// describe names a schema in a few words. It links shared schemas to their sections of page.
func describe(s *schema, page string) string {
	var parts []string
	switch {
	case s.ref != "":
		return fmt.Sprintf("[%s](%s#%s)", s.ref, page, anchor(s.ref))
	case s.constant != "":
		return "`" + s.constant + "`"
	case formatNames[s.format] != "":
		return formatNames[s.format]
	case s.anyOf != nil:
		for _, alternative := range s.anyOf {
			parts = append(parts, describe(alternative, page))
		}
		return "one of " + strings.Join(parts, ", ")
	case s.kind == "array":
		return "array of " + describe(s.element, page)
	case s.element != nil:
		return "map of " + describe(s.element, page)
	case s.kind == "object" && s.fields == nil:
		return "`{}`"
	case s.kind == "object":
		for _, f := range s.fields {
			parts = append(parts, fmt.Sprintf("`%s` (%s)", f.name, describe(f.schema, page)))
		}
		return "object with " + strings.Join(parts, ", ")
	}
	return cmp.Or(s.kind, "any JSON")
}

var cellEscaper = strings.NewReplacer("|", `\|`, "<", "&lt;", "*", `\*`)

// typesPage lists the shared schemas that have been used so far.
func (set *schemaSet) typesPage() []byte {
	page := fmt.Appendf(nil, typesIntro, generatedNote)
	for _, name := range slices.Sorted(maps.Keys(set.shared)) {
		s := set.shared[name]
		page = fmt.Appendf(page, "\n## %s\n\n", name)
		if s.fields == nil {
			page = fmt.Appendf(page, "%s.\n", capitalize(describe(s, "")))
			continue
		}
		page = append(page, "| Field | Type | Notes |\n|---|---|---|\n"...)
		for _, f := range s.fields {
			page = fmt.Appendf(page, "| `%s` | %s | %s |\n", f.name, describe(f.schema, ""), cellEscaper.Replace(f.schema.description))
		}
	}
	return page
}
