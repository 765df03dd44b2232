package httprule

import (
	"strconv"
	"strings"
)

func isSlash(c byte) bool { return c == '/' || c == '\\' }

func isAlphanumeric(c byte) bool {
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9')
}

// isUnreserved reports whether RFC 3986 makes a character equivalent to its escape.
func isUnreserved(c byte) bool {
	return isAlphanumeric(c) || c == '-' || c == '.' || c == '_' || c == '~'
}

// escapeAt returns the byte that s[i:i+3] encodes, if that is a valid escape.
func escapeAt(s string, i int) (c byte, ok bool) {
	if s[i] != '%' || i+3 > len(s) {
		return 0, false
	}
	n, err := strconv.ParseUint(s[i+1:i+3], 16, 8)
	return byte(n), err == nil
}

// decodeIf decodes the escapes of the selected characters.
func decodeIf(path string, selected func(byte) bool) string {
	if !strings.Contains(path, "%") {
		return path
	}
	decoded := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		c, ok := escapeAt(path, i)
		if ok && selected(c) {
			i += 2
		} else {
			c = path[i]
		}
		decoded = append(decoded, c)
	}
	return string(decoded)
}

// resolveDots removes the segments "." and "..", as in RFC 3986, section 5.2.4.
func resolveDots(path string) string {
	if !strings.Contains(path, "/.") {
		return path
	}
	segments := strings.Split(path[1:], "/")
	kept := make([]string, 0, len(segments))
	for i, segment := range segments {
		if segment != "." && segment != ".." {
			kept = append(kept, segment)
			continue
		}
		if segment == ".." && len(kept) > 0 {
			kept = kept[:len(kept)-1]
		}
		if i == len(segments)-1 {
			kept = append(kept, "") // "/a/b/.." is "/a/"
		}
	}
	return "/" + strings.Join(kept, "/")
}

func mergeSlashes(path string) string {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return path
}

// stripParameters removes ";" and what follows it from each segment.
func stripParameters(path string) string {
	if !strings.Contains(path, ";") {
		return path
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i], _, _ = strings.Cut(segment, ";")
	}
	return strings.Join(segments, "/")
}

// needsNoEscape reports whether a character is printable ASCII that neither ends a segment nor starts an escape.
func needsNoEscape(c byte) bool {
	return ' ' < c && c < 0x7f && !isSlash(c) && c != '%' && c != '?' && c != '#'
}

// respell gives each character one spelling: the character itself if it needs no escape, or else an escape in upper case.
// Slashes and incomplete escapes stay as they are, and so do the escapes of the characters that keep selects.
func respell(path string, keep func(byte) bool) string {
	const hex = "0123456789ABCDEF"
	spelled := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		c, escaped := escapeAt(path, i)
		if escaped && !keep(c) {
			i += 2
		} else {
			c, escaped = path[i], false
		}
		if needsNoEscape(c) || (!escaped && (c == '/' || c == '%')) {
			spelled = append(spelled, c)
		} else {
			spelled = append(spelled, '%', hex[c>>4], hex[c&0xf])
		}
	}
	return string(spelled)
}
