package awsiam

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"
)

// A client sends signed requests.
type client struct {
	http    *http.Client
	retries int
}

const (
	answerTime = 10 * time.Second
	maxAnswer  = 256 << 10 // bytes; details of a role are some 30 KiB at most
	firstPause = 200 * time.Millisecond
)

func newClient(retries int) *client {
	return &client{retries: retries, http: &http.Client{
		Timeout:   answerTime,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, DisableCompression: true},
		// Who answers for an endpoint is settled by its address, and by nothing that is answered.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// A passing failure is one that may pass.
type passing struct{ error }

func (p passing) Unwrap() error { return p.error }

// ask sends a request to an endpoint, more than once if it must and may, and reads the answer into a value.
func (c *client) ask(ctx context.Context, to endpoint, r *request, into any) error {
	address, err := to.route(r.address)
	if err != nil {
		return err
	}
	for pause, left := firstPause, c.retries; ; pause, left = 2*pause, left-1 {
		err := c.send(ctx, address, r, into)
		if left <= 0 || !errors.As(err, &passing{}) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
}

func (c *client) send(ctx context.Context, address string, r *request, into any) error {
	out, err := http.NewRequestWithContext(ctx, r.method, address, strings.NewReader(r.body))
	if err != nil {
		return err
	}
	out.Header, out.Host = r.header.Clone(), r.address.Host
	answer, err := c.http.Do(out)
	if err != nil {
		return passing{err}
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer+1))
	if err != nil {
		return passing{err}
	}
	if answer.StatusCode != http.StatusOK {
		code, refused := refusal(out.URL.Host, answer.Status, body)
		if answer.StatusCode >= 500 || answer.StatusCode == http.StatusTooManyRequests || slices.Contains(throttled, code) {
			return passing{refused}
		}
		return refused
	}
	kind, _, err := mime.ParseMediaType(answer.Header.Get("Content-Type"))
	if err != nil || kind != "text/xml" || len(body) > maxAnswer {
		return fmt.Errorf("%s returned unexpected XML", out.URL.Host)
	}
	if err := readXML(body, into); err != nil {
		return fmt.Errorf("%s returned unexpected XML: %w", out.URL.Host, err)
	}
	return nil
}

// maxReason bounds what is told of why AWS refuses, in bytes.
const maxReason = 200

// throttled are the codes of who asks too often, which come with status 400.
var throttled = []string{"Throttling", "ThrottlingException", "RequestLimitExceeded"}

// refusal tells why AWS refuses: the code, and an error with the first line of the message. In further lines is what was signed.
func refusal(host, status string, body []byte) (code string, err error) {
	var told struct {
		XMLName xml.Name `xml:"ErrorResponse"`
		Code    single   `xml:"Error>Code"`
		Message single   `xml:"Error>Message"`
	}
	if readXML(body, &told) != nil || told.Code.text == "" {
		return "", fmt.Errorf("%s returned %s", host, status)
	}
	reason, _, _ := strings.Cut(strings.TrimSpace(told.Message.text), "\n")
	return told.Code.text, fmt.Errorf("%s rejected the request: %.*q: %.*q", host, maxReason, told.Code.text, maxReason, reason)
}

// readXML reads a document that is one element and has no declarations of types.
func readXML(text []byte, into any) error {
	d := xml.NewDecoder(bytes.NewReader(text))
	read := false
	for {
		t, err := d.Token()
		if errors.Is(err, io.EOF) && read {
			return nil
		} else if err != nil {
			return err
		}
		switch t := t.(type) {
		case xml.StartElement:
			if read {
				return errors.New("found more than one document")
			}
			if err := d.DecodeElement(into, &t); err != nil {
				return err
			}
			read = true
		case xml.Directive:
			return errors.New("XML directives are not allowed")
		case xml.CharData:
			if len(bytes.TrimSpace(t)) > 0 {
				return errors.New("text outside the root element")
			}
		}
	}
}

// A single is the text of an element that comes once at most.
type single struct {
	text string
	read bool
}

// UnmarshalXML reads it.
func (s *single) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if s.read {
		return fmt.Errorf("found more than one %s", start.Name.Local)
	}
	s.read = true
	return d.DecodeElement(&s.text, &start)
}

// caller asks STS who has signed a request.
func (c *client) caller(ctx context.Context, sts endpoint, r *request) (*principal, error) {
	var told struct {
		XMLName xml.Name `xml:"GetCallerIdentityResponse"`
		ARN     single   `xml:"GetCallerIdentityResult>Arn"`
		ID      single   `xml:"GetCallerIdentityResult>UserId"`
		Account single   `xml:"GetCallerIdentityResult>Account"`
	}
	if err := c.ask(ctx, sts, r, &told); err != nil {
		return nil, err
	}
	p, err := parseARN(told.ARN.text)
	if err != nil {
		return nil, err
	}
	p.id, _, _ = strings.Cut(told.ID.text, ":") // what follows is the name of a role's session
	if p.id == "" || told.Account.text != p.account {
		return nil, errors.New("STS response has no caller identity")
	}
	return p, nil
}

// details are what IAM tells of a role or a user.
type details struct {
	principal
	path string
	tags map[string]string
	arn  string // with the path
}

// An entity is a role or a user in an answer of IAM.
type entity struct {
	ARN    single `xml:"Arn"`
	Path   single `xml:"Path"`
	RoleID single `xml:"RoleId"`
	UserID single `xml:"UserId"`
	Tags   []struct {
		Key   single `xml:"Key"`
		Value single `xml:"Value"`
	} `xml:"Tags>member"`
}

// details asks IAM for what a request asks for.
func (c *client) details(ctx context.Context, iam endpoint, r *request) (*details, error) {
	var told struct {
		XMLName xml.Name
		Role    []entity `xml:"GetRoleResult>Role"`
		User    []entity `xml:"GetUserResult>User"`
	}
	if err := c.ask(ctx, iam, r, &told); err != nil {
		return nil, err
	}
	found := append(told.Role, told.User...)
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
	d := &details{*p, e.Path.text, map[string]string{}, e.ARN.text}
	for _, t := range e.Tags {
		d.tags[t.Key.text] = t.Value.text
	}
	return d, nil
}
