// Package keypath normalizes KV keys the way Consul's HTTP server normalizes URL paths.
package keypath

import (
	"path"
	"strings"
)

// Clean drops leading and repeated slashes and resolves "." and "..". It keeps a trailing slash, which marks a folder.
func Clean(key string) string {
	clean := path.Clean("/" + key)[1:]
	if clean != "" && strings.HasSuffix(key, "/") {
		clean += "/"
	}
	return clean
}

// Widens reports whether cleaning a prefix selects a parent folder, as with "app/$UNSET/" or "app/x/..".
func Widens(prefix string) bool {
	p := "/" + strings.TrimSuffix(prefix, "/") + "/"
	return prefix != "" && (strings.HasSuffix(p, "//") || strings.HasSuffix(p, "/./") || strings.Contains(p, "/../"))
}
