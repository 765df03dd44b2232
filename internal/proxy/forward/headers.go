package forward

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ClientCertHeader tells an application who its caller is.
const ClientCertHeader = "X-Forwarded-Client-Cert"

// hopByHop lists the headers that describe one connection. net/http itself removes Transfer-Encoding from HTTP/1.1 messages.
var hopByHop = []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Transfer-Encoding", "Upgrade", "Http2-Settings"}

// removeHopByHop removes those headers and the ones that Connection names, and returns them.
func removeHopByHop(header http.Header) (removed http.Header) {
	remove := func(name string) {
		if values, ok := header[name]; ok {
			if removed == nil {
				removed = http.Header{}
			}
			removed[name] = values
			delete(header, name)
		}
	}
	for _, value := range header["Connection"] {
		for name := range strings.SplitSeq(value, ",") {
			remove(http.CanonicalHeaderKey(strings.TrimSpace(name)))
		}
	}
	for _, name := range hopByHop {
		remove(name)
	}
	return removed
}

// removeClientCert removes ClientCertHeader, also in spellings such as X_Forwarded_Client_Cert, which CGI cannot tell from it.
func removeClientCert(header http.Header) {
	separatorToDash := func(r rune) rune {
		if (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') {
			return '-'
		}
		return r
	}
	maps.DeleteFunc(header, func(name string, _ []string) bool {
		return len(name) == len(ClientCertHeader) && strings.EqualFold(strings.Map(separatorToDash, name), ClientCertHeader)
	})
}

// isGRPC is false for gRPC-Web, which works over HTTP/1.1.
func isGRPC(header http.Header) bool {
	rest, ok := strings.CutPrefix(header.Get("Content-Type"), "application/grpc")
	return ok && (rest == "" || rest[0] == '+' || rest[0] == ';')
}

func setGRPCStatus(header http.Header, prefix, status, message string) {
	header[prefix+"Grpc-Status"] = []string{status}
	header[prefix+"Grpc-Message"] = []string{strings.ReplaceAll(url.PathEscape(message), "%20", " ")}
}

// trailerNames returns the value of the Trailer header.
func trailerNames(trailer http.Header) string {
	return strings.Join(slices.Sorted(maps.Keys(trailer)), ", ")
}

// keepAliveLimit returns how long a connection can be reused after a response, or 0 if the response does not say. It leaves a
// margin, because a request that meets the server's timeout is lost.
func keepAliveLimit(header http.Header) time.Duration {
	for parameter := range strings.SplitSeq(header.Get("Keep-Alive"), ",") {
		name, value, _ := strings.Cut(parameter, "=")
		if !strings.EqualFold(strings.TrimSpace(name), "timeout") {
			continue
		}
		if seconds, err := strconv.ParseUint(strings.Trim(value, ` "`), 10, 31); err == nil {
			timeout := time.Duration(seconds) * time.Second
			return timeout - min(timeout/2, time.Second)
		}
	}
	return 0
}
