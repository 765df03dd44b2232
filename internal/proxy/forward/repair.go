package forward

import (
	"bufio"
	"bytes"

	"golang.org/x/net/http/httpguts"
)

// repairHead removes the header lines of the next response that clients ignore but net/http refuses: an invalid name, a second
// "Transfer-Encoding: chunked" and "Transfer-Encoding: identity". It reports whether it did. It sees only what fits in r's buffer.
func repairHead(r *bufio.Reader) (repaired bool) {
	chunked := false
	for start := 0; ; {
		line := peekLine(r, start)
		if len(bytes.TrimRight(line, "\r\n")) == 0 {
			return repaired
		}
		name, value, isField := bytes.Cut(line, []byte(":"))
		drop := false
		switch value = bytes.TrimSpace(value); {
		case start == 0 || !isField || bytes.ContainsAny(name, " \t"): // net/http decides about these
		case bytes.EqualFold(name, []byte("Transfer-Encoding")):
			isChunked := bytes.EqualFold(value, []byte("chunked"))
			drop = (isChunked && chunked) || bytes.EqualFold(value, []byte("identity"))
			chunked = chunked || isChunked
		default:
			drop = !validName(name)
		}
		if !drop {
			start += len(line)
			continue
		}
		head, _ := r.Peek(start + len(line))
		copy(head[len(line):], head[:start])
		r.Discard(len(line))
		repaired = true
	}
}

func validName(name []byte) bool {
	return !bytes.ContainsFunc(name, func(r rune) bool { return !httpguts.IsTokenRune(r) })
}

// peekLine returns the line at an offset, with its end, or nil if it cannot be buffered.
func peekLine(r *bufio.Reader, start int) []byte {
	for {
		data, _ := r.Peek(r.Buffered())
		if end := bytes.IndexByte(data[start:], '\n'); end >= 0 {
			return data[start : start+end+1]
		}
		if _, err := r.Peek(len(data) + 1); err != nil {
			return nil
		}
	}
}
