package configentry

import (
	"slices"
	"strings"
)

// builtinExtensions maps each built-in Envoy extension to the validator of its arguments.
var builtinExtensions = map[string]func(args map[string]any) errorList{
	"builtin/aws/lambda":          requireArgument("ARN"),
	"builtin/ext-authz":           requireArgument("Config"),
	"builtin/lua":                 validateLua,
	"builtin/otel-access-logging": requireArgument("Config"),
	"builtin/property-override":   requireArgument("Patches"),
	"builtin/wasm":                requireArgument("PluginConfig"),
}

func validateExtensions(all []Extension, strict bool) (errs errorList) {
	for i, x := range all {
		switch validate := builtinExtensions[x.Name]; {
		case x.Name == "":
			errs.addf("invalid EnvoyExtensions[%d]: Name is required", i)
		case !strict:
		case validate == nil:
			errs.addf("invalid EnvoyExtensions[%d][%s]: name %q is not a built-in extension", i, x.Name, x.Name)
		default:
			if err := validate(x.Arguments).err(); err != nil {
				errs.addf("invalid EnvoyExtensions[%d][%s]: %v", i, x.Name, err)
			}
		}
	}
	return errs
}

func requireArgument(name string) func(map[string]any) errorList {
	return func(args map[string]any) (errs errorList) {
		if v := lookupFold(args, name); v == nil || v == "" {
			errs.addf("%s is required", name)
		}
		return errs
	}
}

func validateLua(args map[string]any) (errs errorList) {
	var lua struct{ Script, ProxyType, Listener string }
	if err := decode(args, &lua, false); err != nil {
		return errorList{err.Error()}
	}
	if lua.Script == "" {
		errs.addf("missing Script value")
	}
	if !slices.Contains([]string{"", "connect-proxy", APIGateway}, lua.ProxyType) {
		errs.addf("unexpected ProxyType %q", lua.ProxyType)
	}
	if lua.Listener != "inbound" && lua.Listener != "outbound" {
		errs.addf("unexpected Listener %q", lua.Listener)
	}
	return errs
}

// lookupFold looks up a key of a free-form map, ignoring case. An exact match wins, then the first in sorted order, so
// that all servers pick the same value.
func lookupFold(m map[string]any, key string) any {
	if v, ok := m[key]; ok {
		return v
	}
	for _, k := range sortedKeys(m) {
		if strings.EqualFold(k, key) {
			return m[k]
		}
	}
	return nil
}
