package httprule

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"lictor/internal/mesh/configentry"
)

// HeaderChanges removes, adds and sets headers, in that order. A nil HeaderChanges changes nothing.
type HeaderChanges struct {
	remove   []string
	add, set []headerField
}

type headerField struct{ key, value string }

// CompileHeaderChanges returns nil for nil. It fails for a header that the proxy manages, an invalid name or value, and a value
// with one of Envoy's %VARIABLES%. As in Envoy, "%%" stands for "%", and an empty value is ignored.
func CompileHeaderChanges(h *configentry.HeaderChanges) (*HeaderChanges, error) {
	if h == nil {
		return nil, nil
	}
	add, err := compileFields(h.Add)
	if err != nil {
		return nil, err
	}
	set, err := compileFields(h.Set)
	if err != nil {
		return nil, err
	}
	c := &HeaderChanges{add: add, set: set}
	for _, name := range h.Remove {
		key, err := changeableKey(name)
		if err != nil {
			return nil, err
		}
		c.remove = append(c.remove, key)
	}
	return c, nil
}

func compileFields(values map[string]string) ([]headerField, error) {
	var fields []headerField
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key, err := changeableKey(name)
		if err != nil {
			return nil, err
		}
		value := strings.Trim(values[name], " \t")
		switch { // The errors omit the value, which can be a credential.
		case !httpguts.ValidHeaderFieldValue(value):
			return nil, fmt.Errorf("the value of header %s contains a control character", name)
		case strings.Contains(strings.ReplaceAll(value, "%%", ""), "%"):
			return nil, fmt.Errorf("the value of header %s contains a single %%: variables such as %%HOSTNAME%% need Envoy; write %%%% for the character", name)
		case value != "":
			fields = append(fields, headerField{key, strings.ReplaceAll(value, "%%", "%")})
		}
	}
	return fields, nil
}

func changeableKey(name string) (string, error) {
	key, err := headerKey(name)
	if err != nil {
		return "", err
	}
	if key[0] == ':' {
		return "", fmt.Errorf("header %s cannot be changed: routes cannot change Host or pseudo-headers", name)
	}
	switch key {
	case "Connection", "Content-Length", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade":
		return "", fmt.Errorf("header %s cannot be changed: the proxy manages framing and hop-by-hop headers", name)
	}
	return key, nil
}

// Apply changes h, which must not be nil. It does not write to the slices in h, so other maps may share them.
func (c *HeaderChanges) Apply(h http.Header) {
	if c == nil {
		return
	}
	for _, key := range c.remove {
		delete(h, key)
	}
	for _, f := range c.add {
		h[f.key] = append(slices.Clip(h[f.key]), f.value)
	}
	for _, f := range c.set {
		h[f.key] = []string{f.value}
	}
}
