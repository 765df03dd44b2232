package kv

import "lictor/internal/foundation/keypath"

// prefixPath returns the API path for a key prefix from the command line, in which a//b means a/b. It cleans the whole path, so
// that the prefix ".." is an error instead of meaning all keys.
func prefixPath(endpoint, prefix string) string { return "/" + keypath.Clean(endpoint+"/"+prefix) }
