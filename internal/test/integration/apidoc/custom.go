package apidoc

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"lictor/catalog"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
)

// custom returns the schema of a type whose JSON form does not follow from its structure, and nil for other types.
func (set *schemaSet) custom(t reflect.Type) *schema {
	if t == reflect.TypeFor[time.Duration]() {
		return &schema{kind: "integer", format: "nanoseconds"}
	}
	if t == reflect.TypeFor[ca.Root]() {
		return set.share(schemaName(t), t, func() *schema {
			s := set.object(t)
			s.set("SerialNumber", randomUint64())
			return s
		})
	}
	if !hasCustomJSON(t) {
		return nil
	}
	if t == reflect.TypeFor[json.RawMessage]() {
		return &schema{}
	}
	name, _, _ := strings.Cut(t.String(), "[")
	switch name {
	case "time.Time", "acl.Timestamp":
		return &schema{kind: "string", format: "date-time"}
	case "catalog.Duration", "httpapi.jsonDuration", "httpapi.lockDelay", "configentry.Nanoseconds":
		return duration()
	case "store.Document":
		return &schema{kind: "object", element: &schema{}, nullable: true}
	case "session.CheckIDs":
		return set.of(reflect.TypeFor[[]string]())
	case "catalog.Sidecar":
		return set.of(reflect.TypeFor[*catalog.ServiceDefinition]())
	case "acl.Listing":
		rows, _ := t.FieldByName("Rows")
		return set.of(rows.Type)
	case "catalog.CheckTarget", "catalog.NodeServices", "catalog.NodeServiceList", "session.Session": // differ only in empty values
		return set.share(schemaName(t), t, func() *schema { return set.object(t) })
	case "store.AuthMethod":
		return set.share(schemaName(t), t, func() *schema {
			s := set.object(reflect.TypeFor[aclstore.AuthMethod]())
			s.set("MaxTokenTTL", duration())
			return s
		})
	case "configentry.Entry":
		return set.share(schemaName(t), t, set.configEntry)
	}
	panic(fmt.Sprintf("%v has its own JSON methods: describe its form in custom.go", t))
}

// duration describes a string such as "10s", or a number of nanoseconds.
func duration() *schema {
	return &schema{format: "go-duration", anyOf: []*schema{{kind: "string"}, {kind: "integer"}}}
}

// randomUint64 describes an integer that often exceeds int64. A generated client can read it only as a floating-point number.
func randomUint64() *schema { return &schema{kind: "number", format: "uint64"} }

// configEntry returns a schema with one alternative for each kind of config entry.
func (set *schemaSet) configEntry() *schema {
	all := &schema{byKind: object{}}
	for _, kind := range configentry.Kinds() {
		content, err := (&configentry.Entry{Kind: kind, Text: "{}"}).Content()
		if err != nil {
			panic(err)
		}
		var name string
		for word := range strings.SplitSeq(kind, "-") {
			name += capitalize(word)
		}
		t := indirect(reflect.TypeOf(content))
		all.byKind[kind] = schemaPrefix + name + "Entry"
		all.anyOf = append(all.anyOf, set.share(name+"Entry", t, func() *schema {
			s := &schema{kind: "object", fields: []field{{"Kind", &schema{kind: "string", constant: kind}}, {"Name", &schema{kind: "string"}}}}
			s.fields = append(s.fields, set.object(t).fields...)
			s.set("Hash", randomUint64())
			for _, stored := range []string{"CreateIndex", "ModifyIndex"} {
				s.set(stored, set.of(reflect.TypeFor[uint64]()))
			}
			return s
		}))
	}
	return all
}
