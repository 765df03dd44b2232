package apidoc

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"lictor/httpapi/spec"
)

// exemptions gives the reason for each exempt operation. A key that ends in * covers the operations that start with it.
type exemptions map[string]string

// find returns the key that covers o, or "".
func (e exemptions) find(o operation) string {
	for key := range e {
		if prefix, isPrefix := strings.CutSuffix(key, "*"); key == o.String() || (isPrefix && strings.HasPrefix(o.String(), prefix)) {
			return key
		}
	}
	return ""
}

// require fails for each violation without an exemption, and for each exemption without a violation.
func (e exemptions) require(t *testing.T, violates func(operation) bool, problem string) {
	t.Helper()
	used := map[string]bool{}
	for _, o := range operations() {
		if !violates(o) {
			continue
		}
		key := e.find(o)
		if key == "" {
			t.Errorf("%v %s", o, problem)
		}
		used[key] = true
	}
	for key := range e {
		if !used[key] {
			t.Errorf("%s needs no exemption", key)
		}
	}
}

// The contract checks that ?dc has an effect exactly where it is declared.
func TestEveryWriteActsInItsDatacenter(t *testing.T) {
	const (
		ownAgent = "changes the agent that gets the request"
		global   = "changes global data, in the primary datacenter"
	)
	exemptions{
		"PUT /v1/agent/*":                ownAgent,
		"PUT /v1/config":                 global,
		"DELETE /v1/config/*":            global,
		"POST /v1/connect/intentions":    global,
		"PUT /v1/connect/intentions/*":   global,
		"DELETE /v1/connect/intentions*": global,

		"POST /v1/acl/templated-policy/preview/{name}": "changes nothing, and the templates are the same everywhere",
		"POST /v1/operator/ca/trial":                   "changes nothing, and tests the server that gets the request",
	}.require(t, func(o operation) bool { return o.method != "GET" && !o.Features.Has(spec.Datacenter) }, "ignores ?dc")
}

func (o operation) declares(parameter string) bool {
	return slices.ContainsFunc(o.allParams(), func(p spec.Param) bool { return p.Name == parameter })
}

// readsList reports whether o is a read that returns an array, or a map of objects or arrays.
func (o operation) readsList() bool {
	t := reflect.TypeOf(o.Response)
	if o.method != "GET" || t == nil {
		return false
	}
	isCollection := t.Kind() == reflect.Map && slices.Contains([]reflect.Kind{reflect.Struct, reflect.Pointer, reflect.Slice}, t.Elem().Kind())
	return isCollection || t.Kind() == reflect.Slice
}

// The contract checks that each declared filter works.
func TestEveryListHasAFilter(t *testing.T) {
	const noFields = "its elements are strings, which have no fields to select"
	exemptions{
		"GET /v1/catalog/datacenters": noFields,
		"GET /v1/status/peers":        noFields,
		"GET /v1/query/{id}":          "reads the one query that the path names",
		"GET /v1/internal/*":          "not a public API",

		"GET /v1/agent/health/service/name/{service}": "load balancers read its status code, which covers all instances",
	}.require(t, func(o operation) bool { return o.readsList() && !o.declares("filter") }, "ignores ?filter")
}

// checkFilter repeats a successful read of a list with filters.
func (c *contract) checkFilter(o operation, r request, plain response) {
	c.t.Helper()
	isSingleKey := o.path == "/v1/kv/{key}" && !strings.Contains(r.target, "recurse") && !strings.Contains(r.target, "keys")
	if !o.readsList() || !o.declares("filter") || isSingleKey {
		return
	}
	filtered := func(format string, args ...any) response {
		return c.send(r.with("filter=" + url.QueryEscape(fmt.Sprintf(format, args...))))
	}
	if got := filtered("NoSuchField == 1"); got.status == http.StatusOK {
		c.t.Errorf("%s: a filter that cannot match gives %v", r.target, got)
		return
	}
	rows := rowsOf(plain)
	if len(rows) == 0 || strings.HasPrefix(o.path, "/v1/internal/") { // the selectors of these differ from their rows
		return
	}
	for selector, value := range scalarsOf(rows[0], "") {
		all := filtered("%s == %q or %[1]s != %[2]q", selector, value)
		if all.status != http.StatusOK {
			continue
		}
		none := filtered("%s == %q and %[1]s != %[2]q", selector, value)
		if len(rowsOf(all)) == 0 || len(rowsOf(none)) > 0 {
			c.t.Errorf("%s: a filter on %s that is always true gives %v, and one that is always false %v", r.target, selector, all, none)
		}
		return
	}
	c.t.Errorf("%s: a filter can select no field of %v", r.target, rows[0])
}

// rowsOf returns the objects of a response that is an array, or a map of objects or arrays.
func rowsOf(got response) []map[string]any {
	var array []map[string]any
	var objects map[string]map[string]any
	var arrays map[string][]map[string]any
	var rows []map[string]any
	switch body := []byte(got.body); {
	case json.Unmarshal(body, &array) == nil:
		return array
	case json.Unmarshal(body, &objects) == nil:
		for _, row := range objects {
			rows = append(rows, row)
		}
	case json.Unmarshal(body, &arrays) == nil:
		for _, some := range arrays {
			rows = append(rows, some...)
		}
	}
	return rows
}

// scalarsOf returns the strings of an object that are not within arrays, by selector.
func scalarsOf(object map[string]any, prefix string) map[string]string {
	found := map[string]string{}
	for key, value := range object {
		switch value := value.(type) {
		case string:
			found[prefix+key] = value
		case map[string]any:
			for selector, text := range scalarsOf(value, prefix+key+".") {
				found[selector] = text
			}
		}
	}
	return found
}

// checkWriteConditions sends a write with each condition that it must refuse, because ignoring it would change too much.
func (c *contract) checkWriteConditions(o operation, r request) {
	c.t.Helper()
	conditions := map[string]string{
		"cas":     "cas=", // as from an empty variable
		"recurse": "recurse&filter=Key==none",
	}
	path, query, _ := strings.Cut(r.target, "?")
	for parameter, condition := range conditions {
		if o.method == "GET" || !o.declares(parameter) {
			continue
		}
		r.target = path + "?" + condition + "&" + query
		if got := c.send(r); got.status == http.StatusOK {
			c.t.Errorf("%s %s ignores the condition: %v", r.method, r.target, got)
		}
	}
}
