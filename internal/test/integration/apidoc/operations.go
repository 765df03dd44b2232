// Package apidoc generates the HTTP API reference and the OpenAPI file from the route table of package httpapi.
// Its tests keep the generated files current, and compare them with the behavior of a running agent.
package apidoc

import (
	"regexp"
	"strings"

	"lictor/httpapi"
	"lictor/httpapi/spec"
)

// An operation is a declared operation with its method and full path.
type operation struct {
	spec.Operation
	method, path, family string
}

func (o operation) String() string { return o.method + " " + o.path }

// operations lists all operations in the order of the route table.
func operations() []operation {
	var all []operation
	for _, e := range httpapi.Endpoints() {
		for _, method := range e.Methods {
			for _, o := range e.Operations[method] {
				all = append(all, operation{o, method, e.Path + o.Path, e.Family})
			}
		}
	}
	return all
}

// responses returns the ordinary response, followed by the variants.
func (o operation) responses() []spec.Variant {
	if o.Features.Has(spec.NotImplemented) {
		return nil
	}
	return append([]spec.Variant{{Status: 200, Body: o.Response}}, o.Variants...)
}

// requestBody returns the request's body, and whether it may be omitted.
func (o operation) requestBody() (body any, optional bool) {
	if wrapped, ok := o.Request.(spec.Optional); ok {
		return wrapped.Body, true
	}
	return o.Request, false
}

var markdownLink = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)

// purpose returns the first sentence of the summary, without links.
func (o operation) purpose() string {
	return markdownLink.ReplaceAllString(firstSentence(o.Summary), "$1")
}

func firstSentence(text string) string {
	sentence, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(sentence, ".")
}

var placeholder = regexp.MustCompile(`\{(\w+)\}`)

// pathParams explains the placeholders of paths.
var pathParams = map[string]string{
	"accessor": "The token's AccessorID.",
	"address":  "A host name or IP address, with an optional port.",
	"gateway":  "The gateway's service name.",
	"id":       "The object's ID.",
	"key":      "A key, or a prefix where a parameter says so. It may contain slashes.",
	"kind":     "The kind of object.",
	"name":     "The object's name.",
	"node":     "A node name.",
	"path":     "Any path.",
	"prefix":   "A key prefix. It may be empty and may contain slashes.",
	"query":    "A prepared query's ID or name, or a name that a template matches.",
	"service":  "A service name.",
	"state":    "One of any, passing, warning and critical.",
}

// features lists each feature with its section of api.md and the parameters that it implies.
var features = []struct {
	feature      spec.Features
	name, anchor string
	params       []spec.Param
}{
	{spec.Blocking, "blocking queries", "blocking-queries", []spec.Param{
		spec.Int("index", "Block until the result changes. Pass the X-Consul-Index of the previous response."),
		spec.String("wait", "The longest time to block, such as `30s`: 5 minutes by default, at most 10."),
	}},
	{spec.Consistency, "consistency modes", "consistency-modes", []spec.Param{
		spec.Flag("stale", "Let any server respond, even without a leader."),
		spec.String("max_stale", "Like `stale`, but use the default mode if the server's last contact with it is older than this duration."),
		spec.Flag("consistent", "Have the leader confirm its leadership with a quorum first."),
	}},
	{spec.Cached, "`cached`", "agent-caching", []spec.Param{spec.Flag("cached", "Respond from the agent's cache.")}},
	{spec.Filter, "`filter`", "filtering", []spec.Param{spec.String("filter", "Only the results that match this expression.")}},
	{spec.Datacenter, "`dc`", "datacenters", []spec.Param{spec.String("dc", "The datacenter. The default is the agent's own.")}},
}

// allParams returns the operation's own query parameters and those of its features.
func (o operation) allParams() []spec.Param {
	params := append([]spec.Param{}, o.Params...)
	for _, f := range features {
		if o.Features.Has(f.feature) {
			params = append(params, f.params...)
		}
	}
	return params
}
