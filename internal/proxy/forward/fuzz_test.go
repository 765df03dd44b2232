package forward

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/net/http/httpguts"
)

// describeResponse returns all that net/http reads from r, and the bytes that it leaves for the next response.
func describeResponse(r *bufio.Reader) (string, error) {
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return "", err
	}
	rest, err := io.ReadAll(r)
	return fmt.Sprintf("%s %q %q, length %d %q, body %q, trailers %q, rest %q",
		res.Proto, res.Status, res.Header, res.ContentLength, res.TransferEncoding, body, res.Trailer, rest), err
}

// repairText returns response after repairHead, whose result must not depend on how the bytes arrive.
func repairText(t *testing.T, response string) string {
	t.Helper()
	var results []string
	for _, source := range []io.Reader{strings.NewReader(response), iotest.OneByteReader(strings.NewReader(response))} {
		r := bufio.NewReader(source)
		repaired := repairHead(r)
		text, err := io.ReadAll(r)
		if err != nil || repaired != (string(text) != response) {
			t.Fatalf("%q became %q: repaired %v, error %v", response, text, repaired, err)
		}
		results = append(results, string(text))
	}
	if results[0] != results[1] {
		t.Fatalf("%q became %q at once, but %q byte by byte", response, results[0], results[1])
	}
	return results[0]
}

// A response that net/http accepts keeps its meaning, also when a header with an invalid name is added to it.
func FuzzRepairHead(f *testing.F) {
	f.Add("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nokHTTP/1.1", "a(b)", "1")
	f.Add("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nT: 1\r\n\r\n", "\xff", "")
	f.Add("HTTP/1.1 200 OK\nTransfer-Encoding: chunked\nTransfer-Encoding: chunked\n\n0\r\n\r\n", "@", "1")
	f.Add("HTTP/1.0 200 OK\nTransfer-Encoding: identity\nA: 1\n b@: 2\n\nc@: 3\n", "@", "1")
	f.Add("HTTP/1.0 200 OK\nA: 1\nTransfer-Encoding: identity\n more\n\n", "@", "1")
	f.Add("HTTP/1.1 302 Found\r\nLocation: /a\r\n\r\n", "@", "folded\nvalue")
	f.Add("HTTP/1.1 200 OK\r\n\r\n", "Tran\u017ffer-Encoding", "chunked")
	f.Fuzz(func(t *testing.T, response, name, value string) {
		repairText(t, response)
		want, err := describeResponse(bufio.NewReader(strings.NewReader(response)))
		if err != nil {
			return
		}
		variants := []string{response}
		field := name + ":" + strings.ReplaceAll(value, "\n", "\n ") + "\r\n"
		invalid := name != "" && !httpguts.ValidHeaderFieldName(name) && !strings.ContainsAny(name, ": \t\n")
		if invalid && len(response)+len(field) < 4<<10 {
			variants = append(variants, insertField(response, field)...)
		}
		for _, variant := range variants {
			got, err := describeResponse(bufio.NewReader(strings.NewReader(repairText(t, variant))))
			if err != nil || got != want {
				t.Errorf("%q:\n got %s, error %v\nwant %s", variant, got, err, want)
			}
		}
	})
}

// insertField returns a copy of response for each position at which field can be added to its headers.
func insertField(response, field string) (variants []string) {
	offset := 0
	for line := range strings.Lines(response) {
		if offset > 0 && line[0] != ' ' && line[0] != '\t' {
			variants = append(variants, response[:offset]+field+response[offset:])
		}
		if line == "\n" || line == "\r\n" {
			break
		}
		offset += len(line)
	}
	return variants
}

// A request that net/http accepts is never relayed as another protocol. With a standard method, it may be split anywhere.
func FuzzStartsHTTP(f *testing.F) {
	for _, seed := range []string{
		"GET / HTTP/1.1\r\nHost: h\r\n\r\n", "\r\nPOST http://h/\xff HTTP/1.0\n\n", "CONNECT h:1 HTTP/1.1\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
		"M-SEARCH * HTTP/1.1\r\n\r\n", "GET key\r\n", "*1\r\n$4\r\nPING\r\n", "\x16\x03\x01",
	} {
		f.Add(seed)
	}
	standard := []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "PRI"}
	f.Fuzz(func(t *testing.T, received string) {
		isHTTP, decided := startsHTTP([]byte(received))
		request := strings.TrimLeft(received, "\r\n")
		if !decided && strings.Contains(request, "\n") {
			t.Fatalf("%q: undecided after a complete line", received)
		}
		method, _, _ := strings.Cut(request, " ")
		if _, err := http.NewRequest(method, "/", nil); err != nil && isHTTP && decided {
			t.Fatalf("%q was detected as HTTP: %v", received, err)
		}
		if _, err := http.ReadRequest(bufio.NewReader(strings.NewReader(request))); err != nil {
			return
		}
		if !isHTTP {
			t.Fatalf("net/http accepts %q, but it was not detected", received)
		}
		if !slices.Contains(standard, method) {
			return
		}
		for end := range min(len(received), maxDetectBytes) {
			if isHTTP, _ := startsHTTP([]byte(received[:end])); !isHTTP {
				t.Fatalf("the first %d bytes of %q were detected as another protocol", end, received)
			}
		}
	})
}
