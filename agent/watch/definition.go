package watch

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/keypath"
)

// A Definition is a watch from the configuration: a query, its request options and a handler.
type Definition struct {
	Query
	Datacenter string // "" means the local datacenter
	Token      string
	Stale      bool
	Handler    Handler
	Warnings   []string // mistakes that Parse tolerated

	Singleton    bool   // run on only one of the agents that define the watch
	SingletonKey string // "" derives the lock key from the definition
}

// DefaultTimeout is the default timeout of an HTTP handler.
const DefaultTimeout = 10 * time.Second

// Parse parses a watch from a configuration file. The error names the invalid parameter.
func Parse(parameters map[string]any) (Definition, error) {
	var d Definition
	p := &paramReader{remaining: maps.Clone(parameters)}
	p.readString("type", &d.Type)
	p.readString("key", &d.Key)
	p.readString("prefix", &d.Prefix)
	p.readString("name", &d.Name)
	p.readString("service", &d.Service)
	p.readString("service_id", &d.ServiceID)
	p.readStrings("tag", &d.Tags)
	p.readBool("passingonly", &d.PassingOnly)
	p.readString("state", &d.State)
	p.readString("filter", &d.Filter)
	p.readString("datacenter", &d.Datacenter)
	p.readString("token", &d.Token)
	p.readBool("stale", &d.Stale)
	p.readBool("singleton", &d.Singleton)
	p.readString("singleton_key", &d.SingletonKey)
	d.Handler = p.handler()
	for name := range p.remaining {
		p.fail("Invalid parameters: [%s]: a watch has no such parameter", name)
	}
	if p.err == nil {
		_, p.err = d.kind()
	}
	if p.err == nil {
		p.err = d.CheckSingleton()
	}
	if d.Type != "" && !slices.Contains(Types(), d.Type) {
		p.err = fmt.Errorf("Unsupported watch type: %s; allowed are %s", d.Type, strings.Join(Types(), ", "))
	}
	if !slices.Contains([]string{"", "any", "passing", "warning", "critical"}, d.State) {
		p.warn("state %q matches no check: use any, passing, warning or critical", d.State)
	}
	for _, key := range []string{d.Key, d.Prefix} {
		if clean := keypath.Clean(key); clean != "" && clean != strings.TrimPrefix(key, "/") {
			p.warn("%q is watched literally, but writes to that path usually store %q", key, clean)
		}
	}
	d.Warnings = p.warnings
	return d, p.err
}

// A paramReader consumes parameters and records the first error.
type paramReader struct {
	remaining map[string]any
	err       error
	warnings  []string
}

func (p *paramReader) warn(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}

func (p *paramReader) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

// take removes a parameter and reports whether it was set.
func (p *paramReader) take(name string) (any, bool) {
	value, ok := p.remaining[name]
	delete(p.remaining, name)
	return value, ok && value != nil
}

func (p *paramReader) readString(name string, to *string) {
	if value, ok := p.take(name); ok {
		if *to, ok = value.(string); !ok {
			p.fail("Expecting %s to be a string", name)
		}
	}
}

func (p *paramReader) readBool(name string, to *bool) {
	if value, ok := p.take(name); ok {
		if *to, ok = value.(bool); !ok {
			p.fail("Expecting %s to be a boolean", name)
		}
	}
}

// readStrings reads a string or a list of strings.
func (p *paramReader) readStrings(name string, to *[]string) {
	value, ok := p.take(name)
	if !ok {
		return
	}
	switch v := value.(type) {
	case string:
		*to = []string{v}
	case []any:
		for i, item := range v {
			text, ok := item.(string)
			if !ok {
				p.fail("Index %d of %s expected to be string", i, name)
			}
			*to = append(*to, text)
		}
	default:
		p.fail("Expecting %s to be a string or a list of strings", name)
	}
}

// handler reads the script or HTTP handler parameters.
func (p *paramReader) handler() Handler {
	var line, kind string
	var args []string
	p.readString("handler", &line)
	p.readString("handler_type", &kind)
	if value, ok := p.remaining["args"]; ok {
		if _, list := value.([]any); !list {
			p.fail("Watch args must be a list of strings")
		}
	}
	p.readStrings("args", &args)
	settings, isHTTP := p.take("http_handler_config")
	if kind == "" && isHTTP {
		kind = "http"
	}
	switch {
	case kind == "http" && (line != "" || args != nil):
		p.fail("Only one watch handler allowed: handler_type is http, so neither handler nor args")
	case kind == "http" && !isHTTP:
		p.fail("Handler type 'http' requires 'http_handler_config' to be set")
	case kind == "http":
		return p.http(settings)
	case kind != "" && kind != "script":
		p.fail("Handler type '%s' not recognized: allowed are script and http", kind)
	case isHTTP:
		p.fail("Only one watch handler allowed: http_handler_config needs handler_type http")
	case line != "" && len(args) > 0:
		p.fail("Only one watch handler allowed: give either args or handler")
	case line == "" && (len(args) == 0 || args[0] == ""):
		p.fail("Must define a watch handler: args, handler or http_handler_config")
	}
	return &Script{Line: line, Args: args}
}

func (p *paramReader) http(settings any) Handler {
	h := &HTTP{Method: http.MethodPost, Timeout: DefaultTimeout}
	table, err := singleObject(settings)
	if err != nil {
		p.fail("Failed to parse 'http_handler_config': %w", err)
		return h
	}
	inner := &paramReader{remaining: map[string]any{}}
	for _, name := range slices.Sorted(maps.Keys(table)) {
		inner.remaining[strings.ToLower(name)] = table[name]
	}
	var timeout string
	inner.readString("path", &h.URL)
	inner.readString("method", &h.Method)
	inner.readString("timeout", &timeout)
	inner.readBool("tls_skip_verify", &h.SkipVerify)
	h.Header = inner.header()
	for _, name := range slices.Sorted(maps.Keys(inner.remaining)) {
		p.warn("http_handler_config: ignoring unknown key %s; allowed are path, method, timeout, header and tls_skip_verify", name)
	}
	if timeout != "" {
		if h.Timeout, err = time.ParseDuration(timeout); err != nil {
			inner.fail("Failed to parse timeout: %q must be a duration such as \"10s\"", timeout)
		}
	}
	if h.Timeout <= 0 {
		p.warn("http_handler_config: timeout is %s: using %s", h.Timeout, DefaultTimeout)
		h.Timeout = DefaultTimeout
	}
	inner.checkURL(h.URL)
	p.warnings = append(p.warnings, inner.warnings...)
	if h.Method == "" {
		h.Method = http.MethodPost
	}
	if _, err := http.NewRequest(h.Method, "http://x", nil); err != nil {
		p.warn("http_handler_config: invalid method %q: the handler will fail", h.Method)
	}
	if inner.err != nil {
		p.fail("Failed to parse 'http_handler_config': %w", inner.err)
	}
	return h
}

func (p *paramReader) checkURL(address string) {
	if address == "" {
		p.fail("Requires 'path' to be set")
		return
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		p.warn("http_handler_config: path is not an http or https URL: the handler will fail")
	}
}

// header reads an object that maps header names to values.
func (p *paramReader) header() http.Header {
	value, ok := p.take("header")
	if !ok {
		return nil
	}
	table, err := singleObject(value)
	if err != nil {
		p.fail("header: %w", err)
		return nil
	}
	out := http.Header{}
	lists := &paramReader{remaining: maps.Clone(table)}
	for name := range table {
		var values []string
		lists.readStrings(name, &values)
		out[name] = values
	}
	if lists.err != nil {
		p.fail("header: %w", lists.err)
	}
	return out
}

// singleObject returns value as an object. HCL decodes a block as a list with one element.
func singleObject(value any) (map[string]any, error) {
	switch v := value.(type) {
	case map[string]any:
		return v, nil
	case []any:
		if len(v) == 1 {
			return singleObject(v[0])
		}
	case []map[string]any:
		if len(v) == 1 {
			return v[0], nil
		}
	}
	return nil, errors.New("expected a single object")
}
