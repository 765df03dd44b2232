package configentry

import (
	"fmt"
	"reflect"
)

// newerFields are the fields of unsupported features that Consul's Go client, since v1.34, or its Terraform provider may send even
// when they are not used. Each has a function that reports whether a value is unset. Unset fields are accepted and not stored.
var newerFields = map[reflect.Type]map[string]func(any) bool{
	reflect.TypeFor[Gateway]():     {"tls": hasOnlyZeroFields},
	reflect.TypeFor[HTTPFilters](): {"extproc": isEmpty, "extauthz": isEmpty},
	reflect.TypeFor[PassiveHealth](): {"consecutive5xx": isZeroNumber, "consecutivegatewayfailure": isZeroNumber,
		"enforcingconsecutivegatewayfailure": isZeroNumber},
}

// newerField returns the function in newerFields for a key of a struct, or nil.
func newerField(t reflect.Type, key string) func(any) bool { return newerFields[t][fold(key)] }

// isEmpty reports whether v is null or an empty list or block.
func isEmpty(v any) bool {
	switch v := unwrapBlocks(v).(type) {
	case map[string]any:
		return len(v) == 0
	case []any:
		return len(v) == 0
	}
	return v == nil
}

func hasOnlyZeroFields(v any) bool { return pruneZeroFields(unwrapBlocks(v)) }

// isZeroNumber reports whether v is null, or 0 as a number of any type or as a string.
func isZeroNumber(v any) bool { return v == nil || fmt.Sprint(v) == "0" }
