package jwt

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// uniqueTargets rejects a mapping that has an empty name or maps two claims to one name.
func uniqueTargets(field string, mapping map[string]string) error {
	seen := map[string]bool{}
	for claim, name := range mapping {
		if claim == "" || name == "" || seen[name] {
			return configErrorf(field, "%s contains multiple mappings for key %q, or an empty one", field, name)
		}
		seen[name] = true
	}
	return nil
}

// mapClaims applies ClaimMappings and ListClaimMappings. It skips absent claims.
func (k *Checker) mapClaims(claims map[string]any) (*Claims, error) {
	mapped := &Claims{map[string]string{}, map[string][]string{}}
	for claim, name := range k.config.ClaimMappings {
		value := claimAt(claims, claim)
		if value == nil {
			continue
		}
		text, ok := claimString(value)
		if !ok {
			return nil, fmt.Errorf("error converting claim '%s' to string: it is a list or an object; map a list with ListClaimMappings", claim)
		}
		mapped.Value[name] = text
	}
	for claim, name := range k.config.ListClaimMappings {
		if value := claimAt(claims, claim); value != nil {
			mapped.List[name] = claimStrings(value)
		}
	}
	return mapped, nil
}

// missingClaims returns the sorted names of the mapped claims that are absent.
func (k *Checker) missingClaims(claims map[string]any) []string {
	var names []string
	for _, mapping := range []map[string]string{k.config.ClaimMappings, k.config.ListClaimMappings} {
		for claim := range mapping {
			if claimAt(claims, claim) == nil && !slices.Contains(names, claim) {
				names = append(names, claim)
			}
		}
	}
	slices.Sort(names)
	return names
}

// claimAt returns the claim with a name or at a JSON pointer such as "/a/b", or nil.
func claimAt(claims map[string]any, name string) any {
	path, ok := strings.CutPrefix(name, "/")
	if !ok {
		return claims[name]
	}
	var current any = claims
	for _, part := range strings.Split(path, "/") {
		switch node := current.(type) {
		case map[string]any:
			current = node[strings.NewReplacer("~1", "/", "~0", "~").Replace(part)]
		case []any:
			i, err := strconv.Atoi(part)
			if err != nil || i < 0 || i >= len(node) {
				return nil
			}
			current = node[i]
		default:
			return nil
		}
	}
	return current
}

// claimStrings converts a scalar or list claim to strings. It skips elements that are not scalars.
func claimStrings(claim any) []string {
	list, ok := claim.([]any)
	if !ok {
		list = []any{claim}
	}
	var values []string
	for _, element := range list {
		if t, ok := claimString(element); ok {
			values = append(values, t)
		}
	}
	return values
}

// claimString converts a scalar claim to a string. Integers keep all their digits, so that distinct IDs stay distinct.
func claimString(claim any) (string, bool) {
	switch c := claim.(type) {
	case string:
		return c, true
	case bool:
		return strconv.FormatBool(c), true
	case json.Number:
		if f, err := c.Float64(); err == nil && strings.ContainsAny(c.String(), ".eE") {
			return strconv.FormatFloat(f, 'f', -1, 64), true
		}
		return c.String(), true
	}
	return "", false
}

// claimTime parses a claim in Unix seconds. It returns the zero Time for an absent claim and for 0, which some issuers use to mean
// unset.
func claimTime(claim any) (time.Time, error) {
	if claim == nil {
		return time.Time{}, nil
	}
	number, _ := claim.(json.Number)
	seconds, err := number.Float64()
	if err != nil || seconds < 0 || seconds > 1<<40 {
		return time.Time{}, errors.New("is not a Unix timestamp in seconds")
	}
	if seconds == 0 {
		return time.Time{}, nil
	}
	whole, fraction := math.Modf(seconds)
	return time.Unix(int64(whole), int64(fraction*1e9)), nil
}
