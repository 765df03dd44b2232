package health

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/foundation/sys/httpheader"
	"lictor/internal/foundation/sys/httptransport"
)

// Default User-Agent and Accept headers of HTTP checks.
const (
	userAgent     = "Consul Health Check"
	acceptedTypes = "text/plain, text/*, */*"
)

// Some registration tools produce URLs that Consul accepts but net/url rejects: http://[127.0.0.1]:80/ and http://::1:80/.
var (
	bracketedIPv4 = regexp.MustCompile(`^(https?://)\[(\d+\.\d+\.\d+\.\d+)\]`)
	bareIPv6      = regexp.MustCompile(`^(https?://)([[:xdigit:]]*:[[:xdigit:]:.]*):(\d+)`)
)

// An httpProber sends a request. 2xx is passing, 429 is warning, and anything else is critical.
type httpProber struct {
	def     *catalog.CheckDefinition
	address string // the URL in a form that net/url accepts
	shown   string // the URL without credentials
	client  http.Client
	limit   int
}

func newHTTP(env environment, d *catalog.CheckDefinition) (prober, error) {
	p := &httpProber{def: d, shown: checkrule.RedactURL(d.HTTP), limit: env.outputLimit(d)}
	p.address = bareIPv6.ReplaceAllString(bracketedIPv4.ReplaceAllString(d.HTTP, "$1$2"), "$1[$2]:$3")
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
	req, err := p.request(httptransport.WithTimeout(ctx, p.client.Timeout))
	if err != nil {
		return failed(redactError(err))
	}
	resp, err := p.client.Do(req)
	if err != nil {
		return failed(redactError(err))
	}
	defer resp.Body.Close()
	text := fmt.Sprintf("HTTP %s %s: %s Output: %s", req.Method, p.shown, resp.Status, p.output(resp))
	switch {
	case resp.StatusCode >= 200 && resp.StatusCode < 300:
		return passing(text)
	case resp.StatusCode == http.StatusTooManyRequests:
		return warning(text)
	}
	return critical(text)
}

// redactError masks the credentials in the URL that an error quotes, which may be that of a redirect.
func redactError(err error) error {
	var quoting *url.Error
	if !errors.As(err, &quoting) {
		return err
	}
	redacted := &url.Error{Op: quoting.Op, URL: checkrule.RedactURL(quoting.URL), Err: quoting.Err}
	if redacted.Op == "parse" && redacted.URL != quoting.URL { // the cause may quote a part of the password
		redacted.Err = errors.New("invalid URL: percent-encode special characters in its credentials")
	}
	return redacted
}

// output returns the end of the decompressed response body.
func (p *httpProber) output(resp *http.Response) string {
	// The transport has already decompressed the body, unless the check sets Accept-Encoding or Range.
	if !strings.EqualFold(resp.Header.Get("Content-Encoding"), "gzip") {
		return tail(resp.Body, p.limit)
	}
	body, err := gzip.NewReader(resp.Body)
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
	req, err := http.NewRequestWithContext(ctx, method, p.address, strings.NewReader(p.def.Body))
	if err != nil {
		return nil, err
	}
	httpheader.Set(req, p.def.Header)
	if _, set := req.Header["User-Agent"]; !set {
		req.Header.Set("User-Agent", userAgent)
	}
	if !httpheader.Has(req.Header, "Accept") {
		req.Header.Set("Accept", acceptedTypes)
	}
	return req, nil
}
