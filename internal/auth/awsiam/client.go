package awsiam

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/sys/httptransport"
)

// A client sends signed requests.
type client struct {
	http    *http.Client
	retries int
}

const (
	requestTimeout  = 10 * time.Second
	maxResponseSize = 256 << 10 // bytes; a GetRole response is at most about 30 KiB
	minRetryDelay   = 200 * time.Millisecond
)

func newClient(retries int) *client {
	return &client{retries: retries, http: &http.Client{
		Timeout:   requestTimeout,
		Transport: newTransport(),
		// Never follow redirects: only the validated endpoint may vouch for an identity.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

func newTransport() *http.Transport {
	t := httptransport.New(httptransport.Config{Timeout: requestTimeout, TLS: &tls.Config{MinVersion: tls.VersionTLS12}, Proxy: http.ProxyFromEnvironment})
	t.DisableCompression = true
	return t
}

// A retryableError is a transient failure.
type retryableError struct{ error }

func (e retryableError) Unwrap() error { return e.error }

// call sends r to an endpoint and decodes the XML response into result. It retries transient failures up to c.retries times.
func (c *client) call(ctx context.Context, to endpoint, r *request, result any) error {
	address, err := to.route(r.address)
	if err != nil {
		return err
	}
	// The delay doubles without a practical limit: c.retries and ctx end the loop.
	backoff := retry.Backoff{Min: minRetryDelay, Max: math.MaxInt64 / 2}
	for retries := 0; ; retries++ {
		err := c.send(ctx, address, r, result)
		if retries >= c.retries || !errors.As(err, &retryableError{}) || backoff.Sleep(ctx) != nil {
			return err
		}
	}
}

func (c *client) send(ctx context.Context, address string, r *request, result any) error {
	req, err := http.NewRequestWithContext(ctx, r.method, address, strings.NewReader(r.body))
	if err != nil {
		return err
	}
	req.Header, req.Host = r.header.Clone(), r.address.Host
	resp, err := c.http.Do(req)
	if err != nil {
		return retryableError{err}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize+1))
	if err != nil {
		return retryableError{err}
	}
	if resp.StatusCode != http.StatusOK {
		code, awsErr := parseError(req.URL.Host, resp.Status, body)
		if resp.StatusCode >= 500 || resp.StatusCode == http.StatusTooManyRequests || slices.Contains(throttlingCodes, code) {
			return retryableError{awsErr}
		}
		return awsErr
	}
	mediaType, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if err != nil || mediaType != "text/xml" || len(body) > maxResponseSize {
		return fmt.Errorf("%s returned unexpected XML", req.URL.Host)
	}
	if err := readXML(body, result); err != nil {
		return fmt.Errorf("%s returned unexpected XML: %w", req.URL.Host, err)
	}
	return nil
}

// maxReason limits the length of AWS error text that is quoted in errors.
const maxReason = 200

// throttlingCodes are the rate limit errors that AWS returns with status 400.
var throttlingCodes = []string{"Throttling", "ThrottlingException", "RequestLimitExceeded"}

// parseError returns the code of an AWS error response and an error with the first line of its message. Later lines echo the signed
// request, so they are dropped.
func parseError(host, status string, body []byte) (code string, err error) {
	var resp struct {
		XMLName xml.Name   `xml:"ErrorResponse"`
		Code    uniqueText `xml:"Error>Code"`
		Message uniqueText `xml:"Error>Message"`
	}
	if readXML(body, &resp) != nil || resp.Code.text == "" {
		return "", fmt.Errorf("%s returned %s", host, status)
	}
	reason, _, _ := strings.Cut(strings.TrimSpace(resp.Message.text), "\n")
	return resp.Code.text, fmt.Errorf("%s rejected the request: %.*q: %.*q", host, maxReason, resp.Code.text, maxReason, reason)
}

// readXML decodes a document that has exactly one root element and no directives, such as DOCTYPE.
func readXML(text []byte, result any) error {
	d := xml.NewDecoder(bytes.NewReader(text))
	haveRoot := false
	for {
		t, err := d.Token()
		if errors.Is(err, io.EOF) && haveRoot {
			return nil
		} else if err != nil {
			return err
		}
		switch t := t.(type) {
		case xml.StartElement:
			if haveRoot {
				return errors.New("found more than one document")
			}
			if err := d.DecodeElement(result, &t); err != nil {
				return err
			}
			haveRoot = true
		case xml.Directive:
			return errors.New("XML directives are not allowed")
		case xml.CharData:
			if len(bytes.TrimSpace(t)) > 0 {
				return errors.New("text outside the root element")
			}
		}
	}
}

// A uniqueText is the text of an XML element that may occur at most once.
type uniqueText struct {
	text string
	seen bool
}

// UnmarshalXML implements xml.Unmarshaler.
func (s *uniqueText) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if s.seen {
		return fmt.Errorf("found more than one %s", start.Name.Local)
	}
	s.seen = true
	return d.DecodeElement(&s.text, &start)
}

// callerIdentity sends a GetCallerIdentity request and returns the principal that signed it.
func (c *client) callerIdentity(ctx context.Context, sts endpoint, r *request) (*principal, error) {
	var resp struct {
		XMLName xml.Name   `xml:"GetCallerIdentityResponse"`
		ARN     uniqueText `xml:"GetCallerIdentityResult>Arn"`
		ID      uniqueText `xml:"GetCallerIdentityResult>UserId"`
		Account uniqueText `xml:"GetCallerIdentityResult>Account"`
	}
	if err := c.call(ctx, sts, r, &resp); err != nil {
		return nil, err
	}
	p, err := parseARN(resp.ARN.text)
	if err != nil {
		return nil, err
	}
	p.id, _, _ = strings.Cut(resp.ID.text, ":") // a role session name follows the colon
	if p.id == "" || resp.Account.text != p.account {
		return nil, errors.New("STS response has no caller identity")
	}
	return p, nil
}

// entityDetails are the IAM attributes of a role or user.
type entityDetails struct {
	principal
	path string
	tags map[string]string
	arn  string // includes the path
}

// An entity is a role or user in an IAM response.
type entity struct {
	ARN    uniqueText `xml:"Arn"`
	Path   uniqueText `xml:"Path"`
	RoleID uniqueText `xml:"RoleId"`
	UserID uniqueText `xml:"UserId"`
	Tags   []struct {
		Key   uniqueText `xml:"Key"`
		Value uniqueText `xml:"Value"`
	} `xml:"Tags>member"`
}

// details sends a GetRole or GetUser request.
func (c *client) details(ctx context.Context, iam endpoint, r *request) (*entityDetails, error) {
	var resp struct {
		XMLName xml.Name
		Role    []entity `xml:"GetRoleResult>Role"`
		User    []entity `xml:"GetUserResult>User"`
	}
	if err := c.call(ctx, iam, r, &resp); err != nil {
		return nil, err
	}
	found := append(resp.Role, resp.User...)
	if len(found) != 1 {
		return nil, errors.New("IAM response must contain exactly one role or user")
	}
	e := found[0]
	p, err := parseARN(e.ARN.text)
	if err != nil {
		return nil, err
	}
	if p.id = e.RoleID.text + e.UserID.text; p.id == "" {
		return nil, errors.New("IAM response has no role or user ID")
	}
	d := &entityDetails{*p, e.Path.text, map[string]string{}, e.ARN.text}
	for _, t := range e.Tags {
		d.tags[t.Key.text] = t.Value.text
	}
	return d, nil
}
