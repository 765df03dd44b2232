package preflight

import (
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/release"
)

// These predicates leave a note out if the cluster does not use the feature that it is about. So do ifProxies and ifAuthMethods.

// ifUsed returns the result of a predicate that leaves a note to the operator if its feature is in use.
func ifUsed(used bool, err error) ([]string, error) {
	if used {
		return nil, errUndecided
	}
	return nil, err
}

func ifConsulMembers(k *Cluster) ([]string, error) {
	names, err := k.memberNames(func(m Member) bool { return m.Name != k.Node && !release.Valid(m.Release) })
	return ifUsed(len(names) > 0, err)
}

func ifACLs(k *Cluster) ([]string, error) { return ifUsed(k.hasACLs, nil) }

func ifACLsInSeveralDatacenters(k *Cluster) ([]string, error) {
	if !k.hasACLs {
		return nil, nil
	}
	names, err := Get[[]string](k, "/v1/catalog/datacenters", nil)
	return ifUsed(len(names) > 1, err)
}

// ifServices does not count the service of the servers.
func ifServices(k *Cluster) ([]string, error) {
	services, err := Get[map[string][]string](k, "/v1/catalog/services", nil)
	delete(services, "consul")
	return ifUsed(len(services) > 0, err)
}

// keys returns the names of all keys.
func (k *Cluster) keys() ([]string, error) {
	names, err := Get[[]string](k, "/v1/kv/", url.Values{"keys": {""}})
	if apiclient.NotFound(err) && !apiclient.Filtered(nil, err) {
		return nil, nil
	}
	return names, err
}

// ifKeys leaves a note to the operator if the datacenter has at least n keys, or if they cannot be listed.
func ifKeys(n int) predicate {
	return func(k *Cluster) ([]string, error) {
		names, err := k.keys()
		return ifUsed(len(names) >= n || err != nil, nil)
	}
}

// hasKeysInOtherEncodings looks for the character that JSON has in place of a byte that is not UTF-8.
func hasKeysInOtherEncodings(k *Cluster) ([]string, error) {
	names, err := k.keys()
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.ContainsRune(name, utf8.RuneError) })
	return found("keys whose names may not be UTF-8", names), err
}
