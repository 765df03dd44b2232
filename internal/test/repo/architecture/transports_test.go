package architecture

import (
	"regexp"
	"strings"
	"testing"
)

// transportAllowed lists the files that may build an HTTP transport, or use a library's default, each with the reason why that is safe.
var transportAllowed = map[string]string{
	"internal/foundation/sys/httptransport/httptransport.go": "the constructor",
	"internal/proxy/forward/http2.go":                        "it gets a connection that is already open",
	"cmd/lictor/container/health.go":                         "it gets a connection that is already open",
	"internal/snapshot/backup/bucket.go":                     "minio-go's transport limits its dial and handshake",
}

var buildsTransport = regexp.MustCompile(`http2?\.Transport\{|new\(http2?\.Transport\)|\.DefaultTransport\b|http\.DefaultClient\b|\bhttp\.(Get|Head|Post|PostForm)\(`)

// net/http continues a dial and a handshake after their request has ended, so a transport without limits leaks sockets.
func TestTransportsHaveOneConstructor(t *testing.T) {
	production := func(name, text string) bool {
		return !strings.HasPrefix(name, "internal/test/") && !strings.HasPrefix(name, "docs/examples/") && buildsTransport.MatchString(text)
	}
	checkFiles(t, production, transportAllowed, "builds its own HTTP transport, or uses the default one: use httptransport.New")
}
