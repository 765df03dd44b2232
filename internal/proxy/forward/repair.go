package forward

import (
	"bufio"
	"bytes"

	"golang.org/x/net/http/httpguts"
)

// repairHead removes the headers of the next response that clients ignore but net/http refuses: an invalid name, a second
// "Transfer-Encoding: chunked" and "Transfer-Encoding: identity". It reports whether it did. It sees only what fits in r's buffer.
func repairHead(r *bufio.Reader) (repaired bool) {
	chunked := false
	for start := 0; ; {
		field := peekField(r, start)
		if field == nil {
			return repaired
		}
		name, value, isField := bytes.Cut(field, []byte(":"))
		drop := false
		switch value = bytes.TrimSpace(value); {
		case start == 0 || !isField || bytes.ContainsAny(name, " \t"): // net/http decides about these
		case !validName(name): // first, because EqualFold matches some non-ASCII letters
			drop = true
		case bytes.EqualFold(name, []byte("Transfer-Encoding")):
			isChunked := bytes.EqualFold(value, []byte("chunked"))
			drop = (isChunked && chunked) || bytes.EqualFold(value, []byte("identity"))
			chunked = chunked || isChunked
		}
		if !drop {
			start += len(field)
			continue
		}
		head, _ := r.Peek(start + len(field))
		copy(head[len(field):], head[:start])
		r.Discard(len(field))
		repaired = true
	}
}

func validName(name []byte) bool {
	return !bytes.ContainsFunc(name, func(r rune) bool { return !httpguts.IsTokenRune(r) })
}

// peekField returns the line at an offset with its continuation lines, or nil if the headers end there or it cannot be buffered.
func peekField(r *bufio.Reader, start int) []byte {
	for end := start; ; {
		line := peekLine(r, end)
		if len(bytes.TrimRight(line, "\r\n")) == 0 {
			return nil
		}
		end += len(line)
		data, err := r.Peek(end + 1)
		if err != nil {
			return nil
		}
		if next := data[end]; next != ' ' && next != '\t' {
			return data[start:end]
		}
	}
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
