package health

import (
	"compress/gzip"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"lictor/catalog"
	"lictor/internal/sys/httpheader"
)

// What an HTTP check says of itself unless its definition has headers of these names.
const (
	userAgent     = "Consul Health Check"
	acceptedTypes = "text/plain, text/*, */*"
)

// What registrars write and Consul takes, but net/url does not: http://[127.0.0.1]:80/ and http://::1:80/.
var (
	bracketedIPv4 = regexp.MustCompile(`^(https?://)\[(\d+\.\d+\.\d+\.\d+)\]`)
	bareIPv6      = regexp.MustCompile(`^(https?://)([[:xdigit:]]*:[[:xdigit:]:.]*):(\d+)`)
)

// An httpProber makes a request: 2xx is passing, 429 is a warning, all else is critical.
type httpProber struct {
	def    *catalog.CheckDefinition
	client http.Client
	limit  int
}

func newHTTP(env environment, d *catalog.CheckDefinition) (prober, error) {
	p := &httpProber{def: d, limit: env.limit(d)}
	p.client.Timeout = timeout(d, DefaultTimeout)
	p.client.Transport = env.transport
	if d.TLSServerName != "" || d.TLSSkipVerify {
		p.client.Transport = env.httpTransport(d)
	}
	if d.DisableRedirects {
		p.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return p, nil
}

func (p *httpProber) probe(ctx context.Context) result {
	q, err := p.request(ctx)
	if err != nil {
		return failed(err)
	}
	a, err := p.client.Do(q)
	if err != nil {
		return failed(err)
	}
	defer a.Body.Close()
	text := fmt.Sprintf("HTTP %s %s: %s Output: %s", q.Method, p.def.HTTP, a.Status, p.output(a))
	switch {
	case a.StatusCode >= 200 && a.StatusCode < 300:
		return passing(text)
	case a.StatusCode == http.StatusTooManyRequests:
		return warning(text)
	}
	return critical(text)
}

// output returns the end of the decompressed response body.
func (p *httpProber) output(a *http.Response) string {
	// The transport has already decompressed the body, unless the check sets Accept-Encoding or Range.
	if !strings.EqualFold(a.Header.Get("Content-Encoding"), "gzip") {
		return tail(a.Body, p.limit)
	}
	body, err := gzip.NewReader(a.Body)
	if err != nil {
		return ""
	}
	return tail(body, p.limit)
}

func (p *httpProber) request(ctx context.Context) (*http.Request, error) {
	method := p.def.Method
	if method == "" {
		method = http.MethodGet
	}
	address := bracketedIPv4.ReplaceAllString(p.def.HTTP, "$1$2")
	address = bareIPv6.ReplaceAllString(address, "$1[$2]:$3")
	q, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(p.def.Body))
	if err != nil {
		return nil, err
	}
	httpheader.Set(q, p.def.Header)
	if _, set := q.Header["User-Agent"]; !set {
		q.Header.Set("User-Agent", userAgent)
	}
	if !httpheader.Has(q.Header, "Accept") {
		q.Header.Set("Accept", acceptedTypes)
	}
	return q, nil
}
