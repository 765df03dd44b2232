//go:build e2e && linux

package meshtraffic

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"lictor/internal/test/kit/testport"
)

// startNginx serves the name of the location that nginx chose, in X-Location.
func startNginx(t *testing.T) (port int) {
	port = testport.Reserve(t)
	var config strings.Builder
	config.WriteString("user root; daemon off; master_process off; pid nginx.pid; events {}\n") // root is the only user in the namespace
	config.WriteString("http { access_log off; keepalive_requests 1000000;\n")
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		fmt.Fprintf(&config, "%s_temp_path temp;\n", kind)
	}
	fmt.Fprintf(&config, "server { listen %s;\n", loopback(port))
	for location, name := range map[string]string{"/": "other", "/pub/": "public", "/pub/private/": "private", "/admin/": "admin", "= /secret": "secret"} {
		fmt.Fprintf(&config, "location %s { add_header X-Location %s; return 204; }\n", location, name)
	}
	nginx := start(t, "nginx", "-e", "stderr", "-p", t.TempDir(), "-c", writeFile(t, "nginx.conf", config.String()+"} }"))
	must(t, nginx.WaitListening(loopback(port)))
	return port
}

// pathVariants returns request targets that try to disguise the paths that the tests deny: each trick alone, and random mixtures.
func pathVariants() []string {
	slashes := []string{"/", "//", "///", "/./", "/%2e/", "/.//", "%2f", "%2F", "%252f", "/%2f", `\`, "%5c", "/;/", ";/", ";a=b/", "%3b/", "%c0%af"}
	parents := []string{"..", "%2e%2e", ".%2E", "%2e.", "%252e%252e", "..;", "..;a", "...", "..%00", "..%20", "%c0%ae%c0%ae", "%%32%65%%32%65", "%u002e%u002e"}
	starts := []string{"", "http://api", "HTTP://other:80", "http://user@api", "x://api", "http:", "//api", "/pub/#/..", "/pub/%23/..", "/pub/?/..",
		"/pub/%3f/..", "/pub/a%2fb/..", "/pub/a/b/..%2f../..", "/pub//..", "/pub/a//../..", "/.."}
	ends := []string{"", "?", "?a=/pub/", "#", "#/../../pub/x", "%23/../x", "?/../../pub/x", ";", ";/../../pub/x", "/.", "/x/..", "%2f..%2f..%2fpub/x",
		"//../x", "%00", "%20", "%", "\t", " /pub/"}
	paths := [][]string{{"admin", "x"}, {"admin", ""}, {"secret"}, {"pub", "private", "x"}, {"other"}, {"pub", "x"}}

	var targets []string
	for _, segments := range paths {
		path := "/" + strings.Join(segments, "/")
		for _, slash := range slashes {
			targets = append(targets, strings.ReplaceAll(path, "/", slash), "/"+strings.Join(segments, slash), "/pub/"+slash+".."+slash+path[1:])
		}
		for _, parent := range parents {
			targets = append(targets, "/pub/"+parent+path, "/pub/"+parent+"%2f"+path[1:])
		}
		for _, start := range starts {
			targets = append(targets, start+path)
		}
		for _, end := range ends {
			targets = append(targets, path+end)
		}
		for i := range len(path) {
			targets = append(targets, fmt.Sprintf("%s%%%02x%s", path[:i], path[i], path[i+1:]), fmt.Sprintf("%s%%25%02X%s", path[:i], path[i], path[i+1:]))
		}
	}

	random := rand.New(rand.NewPCG(1, 1))
	pick := func(choices []string) string { // the first choice, which is the ordinary one, has extra weight
		return choices[random.IntN(len(choices))*random.IntN(2)]
	}
	for range 1000 {
		target := pick(starts)
		for _, segment := range paths[random.IntN(len(paths))] {
			if random.IntN(3) == 0 {
				target += pick(slashes) + "pub" + pick(slashes) + pick(parents)
			}
			if segment != "" && random.IntN(4) == 0 {
				segment = fmt.Sprintf("%%%02x%s", segment[0], segment[1:])
			}
			target += pick(slashes) + segment
		}
		targets = append(targets, target+pick(ends))
	}
	slices.Sort(targets)
	return slices.Compact(targets)
}

// locations returns the targets that reach each location. It sends them through several copies of a client that has not connected.
func locations(t *testing.T, template rawClient, targets []string) map[string][]string {
	var mu sync.Mutex // guards reached
	reached := map[string][]string{}
	var clients sync.WaitGroup
	for share := range slices.Chunk(targets, 100) {
		clients.Go(func() {
			c := template
			defer c.close()
			for _, target := range share {
				location, err := c.location(target)
				if err != nil {
					t.Errorf("GET %q: %v", target, err)
					return
				}
				mu.Lock()
				reached[location] = append(reached[location], target)
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	return reached
}

func plainDialer(addr string) func() (net.Conn, error) {
	return func() (net.Conn, error) { return net.Dial("tcp", addr) }
}

// Without a proxy, many variants must reach each location although they do not start with its path. Otherwise they prove nothing.
func TestPathVariantsReachNginx(t *testing.T) {
	t.Parallel()
	targets := pathVariants()
	reached := locations(t, rawClient{dial: plainDialer(loopback(startNginx(t)))}, targets)
	for location, prefix := range map[string]string{"admin": "/admin/", "secret": "/secret", "private": "/pub/private/"} {
		disguised := slices.DeleteFunc(reached[location], func(target string) bool { return strings.HasPrefix(target, prefix) })
		t.Logf("%d of %d targets reach %s in disguise", len(disguised), len(targets), prefix)
		must(t, atLeast(len(disguised), 30))
	}
}

func TestNoPathReachesDeniedLocation(t *testing.T) {
	t.Parallel()
	const denials = `{ Action = "deny", HTTP { PathPrefix = "/admin/" } }, { Action = "deny", HTTP { PathExact = "/secret" } },
		{ Action = "deny", HTTP { PathRegex = "/pub/private/.*" } }`
	for _, c := range []struct {
		name, defaultPolicy, permissions, normalization string
		allowed                                         []string
	}{
		{"default-allow", "allow", denials, "", []string{"public", "other"}},
		{"default-deny", "deny", `{ Action = "deny", HTTP { PathPrefix = "/pub/private/" } }, { Action = "allow", HTTP { PathPrefix = "/pub/" } }`,
			"", []string{"public"}},
		{"unescape", "allow", denials, `MergeSlashes = true, PathWithEscapedSlashesAction = "UNESCAPE_AND_FORWARD"`, []string{"public", "other"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m := startMesh(t, options{protocol: "http", defaultPolicy: c.defaultPolicy})
			m.permit("web", c.permissions)
			if c.normalization != "" {
				m.write(`Kind = "mesh", HTTP { Incoming { RequestNormalization { %s } } }`, c.normalization)
			}
			api := m.startAPI("api", startNginx(t))
			web := m.startWeb()
			eventually(t, "web reaches nginx", func() error { return expectStatus(web.upstream, "/pub/", http.StatusNoContent) })
			config := m.clientTLS("web")
			direct := func() (net.Conn, error) { return tls.Dial("tcp", api.public, config) }
			for name, client := range map[string]rawClient{
				"HTTP/1.1 to the public listener": {dial: direct},
				"HTTP/2 to the public listener":   {dial: direct, http2: true},
				"HTTP/1.1 through both proxies":   {dial: plainDialer(web.upstream)},
			} {
				reached := locations(t, client, pathVariants())
				for location, targets := range reached {
					if location != "" && !slices.Contains(c.allowed, location) {
						slices.SortFunc(targets, func(a, b string) int { return len(a) - len(b) })
						t.Errorf("%s: %d targets reached the location %s, such as %q", name, len(targets), location, targets[:min(len(targets), 8)])
					}
				}
				if len(reached["public"]) < 30 {
					t.Errorf("%s: only %q reached the public location", name, reached["public"])
				}
			}
		})
	}
}
