// Package extension applies Envoy extensions to the generated resources of a proxy. Each extension is one file, and a row in builtins.
package extension

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// ErrUnsupported means that Lictor does not implement an extension.
var ErrUnsupported = configentry.ErrUnsupportedExtension

// An Extension has valid arguments.
type Extension interface {
	// Apply changes the resources in place. After an error they are in no defined state.
	Apply(p *Proxy) error
}

// A builtin describes one of Consul's extensions.
type builtin struct {
	parse    func(x catalog.EnvoyExtension) (Extension, error) // nil if it is not supported
	gateways []string                                          // the values of ProxyType other than a sidecar
	harmless bool                                              // it cannot control access
	// directions, if set, replaces the arguments Listener and ListenerType. It must tolerate invalid arguments.
	directions func(args map[string]any) (inbound, outbound bool)
}

func builtins(name string) builtin {
	switch name {
	case "builtin/lua":
		return builtin{parse: parseLua, gateways: []string{catalog.APIGateway}}
	case extAuthzName:
		return builtin{parse: parseExtAuthz, directions: func(map[string]any) (bool, bool) { return true, false }}
	case "builtin/property-override":
		return builtin{parse: parsePropertyOverride, harmless: true, directions: patchDirections}
	case "builtin/aws/lambda", "builtin/otel-access-logging":
		return builtin{harmless: true}
	}
	return builtin{}
}

// commonArguments select the proxies and the traffic of any extension.
type commonArguments struct{ ProxyType, Listener, ListenerType string }

// decode is as lenient as config entries are, and ignores unknown keys.
func decode(args map[string]any, dst any) error {
	if err := configentry.DecodeForm(args, dst); err != nil {
		return errors.New(strings.Join(strings.Fields(err.Error()), " "))
	}
	return nil
}

// Parse validates an extension. Its error names the invalid argument, or is ErrUnsupported.
func Parse(x catalog.EnvoyExtension) (Extension, error) {
	b := builtins(x.Name)
	if b.parse == nil {
		return nil, ErrUnsupported
	}
	var args commonArguments
	if err := decode(x.Arguments, &args); err != nil {
		return nil, err
	}
	if kind := cmp.Or(args.ProxyType, catalog.ConnectProxy); kind != catalog.ConnectProxy && !slices.Contains(b.gateways, kind) {
		return nil, fmt.Errorf("unexpected ProxyType %q", kind)
	}
	return b.parse(x)
}

// Check returns the error of Parse.
func Check(x catalog.EnvoyExtension) error {
	_, err := Parse(x)
	return err
}

// CheckFor is Check for one proxy, with its central configuration merged in. It finds more, but not all that Apply or Envoy would.
func CheckFor(x catalog.EnvoyExtension, proxy *catalog.Instance) error {
	parsed, err := Parse(x)
	if checker, ok := parsed.(interface{ checkFor(*catalog.Instance) error }); ok && err == nil && Concerns(x, proxy.Kind) {
		return checker.checkFor(proxy)
	}
	return err
}

// Concerns reports whether an extension, valid or not, may be meant for a kind of proxy.
func Concerns(x catalog.EnvoyExtension, kind string) bool {
	var args commonArguments
	if decode(x.Arguments, &args) != nil {
		return true
	}
	if strings.HasSuffix(args.ProxyType, "-gateway") {
		return kind == args.ProxyType
	}
	return kind == catalog.ConnectProxy
}

// Closes returns the traffic that a kind of proxy denies if it cannot apply an extension, because that is required or can control
// access. A gateway's listeners count as both inbound and outbound.
func Closes(x catalog.EnvoyExtension, kind string) (inbound, outbound bool) {
	b := builtins(x.Name)
	var args commonArguments
	switch {
	case !Concerns(x, kind) || (b.harmless && !x.Required):
		return false, false
	case kind != catalog.ConnectProxy || decode(x.Arguments, &args) != nil:
		return true, true
	case b.directions != nil:
		return b.directions(x.Arguments)
	}
	outbound = strings.EqualFold(cmp.Or(args.Listener, args.ListenerType), "outbound")
	return !outbound, outbound
}
