package httprule

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"lictor/internal/mesh/configentry"
)

// Normalize applies the mesh entry's RequestNormalization to r, in Envoy's order. A path that needs no change stays as it is.
// An error calls for status 400, and redirect for status 307 with the location r.Path+r.Query.
func Normalize(r *Request, n configentry.Normalization) (redirect bool, err error) {
	for _, h := range []http.Header{r.Header, r.Removed} {
		if err := handleUnderscores(h, n.HeadersWithUnderscoresAction); err != nil {
			return false, err
		}
	}
	if err := checkTarget(r.Path, r.Query); err != nil {
		return false, err
	}
	path := r.Path
	switch action := n.PathWithEscapedSlashesAction; action {
	case "REJECT_REQUEST":
		if decodeIf(path, isSlash) != path {
			return false, errors.New("the path contains an escaped slash or backslash")
		}
	case "UNESCAPE_AND_FORWARD", "UNESCAPE_AND_REDIRECT":
		path = decodeIf(path, isSlash)
		redirect = action == "UNESCAPE_AND_REDIRECT" && path != r.Path
	}
	if !n.InsecureDisablePathNormalization {
		path = resolveDots(strings.ReplaceAll(decodeIf(path, isUnreserved), `\`, "/"))
	}
	if n.MergeSlashes {
		path = mergeSlashes(path)
	}
	switch {
	case redirect && len(path) > 1 && isSlash(path[1]):
		return false, errors.New("the path contains an escaped slash or backslash, and a redirect would lead to another host")
	case redirect && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc"):
		return false, errors.New("the path contains an escaped slash or backslash, and gRPC has no redirects")
	}
	r.Path = path
	return redirect, nil
}

func handleUnderscores(h http.Header, action string) error {
	if action != "REJECT_REQUEST" && action != "DROP_HEADER" {
		return nil
	}
	for key := range h {
		if !strings.Contains(key, "_") {
			continue
		}
		if action == "REJECT_REQUEST" {
			return fmt.Errorf("the header name %.64q contains an underscore", key)
		}
		delete(h, key)
	}
	return nil
}

// checkTarget refuses a request target that the next server could split or truncate. The query may have invalid escapes.
func checkTarget(path, query string) error {
	if path != "*" && !strings.HasPrefix(path, "/") {
		return errors.New("the path does not start with a slash")
	}
	for _, part := range []string{path, query} {
		for i := range len(part) {
			switch c := part[i]; {
			case c == '#':
				return errors.New("the request target contains a fragment")
			case c <= ' ' || c == 0x7f:
				return errors.New("the request target contains a space or control character")
			}
		}
	}
	for i := range len(path) {
		if path[i] != '%' {
			continue
		}
		switch c, ok := escapeAt(path, i); {
		case !ok:
			return errors.New("the path contains an invalid percent-encoding")
		case c == 0:
			return errors.New("the path contains an escaped NUL")
		}
	}
	return nil
}
