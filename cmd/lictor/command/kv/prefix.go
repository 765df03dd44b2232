package kv

import (
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/keypath"
)

// prefixPath returns the API path for a key prefix from the command line, in which a//b means a/b. It cleans the whole path, so
// that the prefix ".." is an error instead of meaning all keys.
func prefixPath(endpoint, prefix string) string { return "/" + keypath.Clean(endpoint+"/"+prefix) }

// refuseParent returns an error if prefixPath would turn an argument into its parent folder. Call it before changing a whole prefix.
func refuseParent(args []string) error {
	for _, prefix := range args {
		if keypath.Widens(strings.TrimPrefix(prefix, "/")) {
			return cli.Failf("Error! The prefix %q would select its parent folder: check for an empty variable or an extra slash", prefix)
		}
	}
	return nil
}
