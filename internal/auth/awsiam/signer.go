package awsiam

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// A Signer creates bearer tokens for the aws-iam auth method.
type Signer struct {
	Keys
	Region      string // STS region; "" means the global endpoint
	STSEndpoint string // URL; "" means AWS
	ServerID    string // see Config.ServerIDHeaderValue
	Details     bool   // embed a signed IAM request, so that servers can fetch path and tags
}

// BearerToken returns a signed login token. With Details, it first asks STS for the caller's identity, and blocks until STS
// responds or ctx ends.
func (s *Signer) BearerToken(ctx context.Context) (string, error) {
	host, region := "sts.amazonaws.com", "us-east-1"
	if s.Region != "" {
		host, region = "sts."+s.Region+".amazonaws.com"+domainSuffix(s.Region), s.Region
	}
	u := &url.URL{Scheme: "https", Host: host, Path: "/"}
	sts, err := newEndpoint("sts", s.STSEndpoint)
	if err != nil {
		return "", fmt.Errorf("the STS endpoint %w", err)
	}
	if sts.custom != nil {
		u = sts.custom.JoinPath("/")
	}
	scope := scope{region, "sts"}
	r := s.request(u, url.Values{"Action": {"GetCallerIdentity"}, "Version": {"2011-06-15"}})
	if s.Details {
		r.sign(s.Keys, scope, time.Now())
		caller, err := newClient(1).callerIdentity(ctx, sts, r)
		if err != nil {
			return "", fmt.Errorf("get AWS caller identity: %w", err)
		}
		iamReq := s.entityRequest(caller)
		headers, err := json.Marshal(iamReq.header)
		if err != nil {
			return "", err
		}
		for name, value := range map[string]string{"Method": iamReq.method, "Url": iamReq.address.String(), "Headers": string(headers), "Body": iamReq.body} {
			r.header.Set(embeddedHeader+name, value)
		}
	}
	r.sign(s.Keys, scope, time.Now())
	return r.bearerToken()
}

// entityRequest returns a signed GetRole or GetUser request for p.
func (s *Signer) entityRequest(p *principal) *request {
	host, region := "iam.amazonaws.com", "us-east-1"
	switch p.partition {
	case "aws-cn":
		host, region = "iam.cn-north-1.amazonaws.com.cn", "cn-north-1"
	case "aws-us-gov":
		host, region = "iam.us-gov.amazonaws.com", "us-gov-west-1"
	}
	form := url.Values{"Action": {"GetRole"}, "RoleName": {p.name}, "Version": {"2010-05-08"}}
	if p.kind == "user" {
		form = url.Values{"Action": {"GetUser"}, "UserName": {p.name}, "Version": {"2010-05-08"}}
	}
	r := s.request(&url.URL{Scheme: "https", Host: host, Path: "/"}, form)
	r.sign(s.Keys, scope{region, "iam"}, time.Now())
	return r
}

// domainSuffix returns the part of a region's host names that follows amazonaws.com.
func domainSuffix(region string) string {
	if strings.HasPrefix(region, "cn-") {
		return ".cn"
	}
	return ""
}

func (s *Signer) request(u *url.URL, form url.Values) *request {
	r := &request{method: http.MethodPost, address: u, header: http.Header{"Content-Type": {formType}}, body: form.Encode()}
	if s.ServerID != "" {
		r.header.Set(serverIDHeader, s.ServerID)
	}
	return r
}

// bearerToken encodes r in the format that parseBearerToken reads.
func (r *request) bearerToken() (string, error) {
	headers, err := json.Marshal(r.header)
	if err != nil {
		return "", err
	}
	encode := base64.StdEncoding.EncodeToString
	token, err := json.Marshal(map[string]string{methodField: r.method, urlField: encode([]byte(r.address.String())), headersField: encode(headers), bodyField: encode([]byte(r.body))})
	return string(token), err
}

// algorithm identifies AWS Signature Version 4.
const algorithm = "AWS4-HMAC-SHA256"

// A scope is the credential scope of a signature, without its date.
type scope struct{ region, service string }

// sign signs r with all its headers, replacing any previous signature. The URL must have no query string.
func (r *request) sign(k Keys, s scope, now time.Time) {
	timestamp := now.UTC().Format("20060102T150405Z")
	r.header.Del("Authorization")
	r.header.Set("X-Amz-Date", timestamp)
	if k.Session != "" {
		r.header.Set("X-Amz-Security-Token", k.Session)
	}
	values := map[string]string{"host": r.address.Host}
	for name := range r.header {
		values[strings.ToLower(name)] = strings.Join(strings.Fields(r.header.Get(name)), " ")
	}
	var names []string
	for name := range values {
		names = append(names, name)
	}
	slices.Sort(names)
	var headers strings.Builder
	for _, name := range names {
		headers.WriteString(name + ":" + values[name] + "\n")
	}
	signed := strings.Join(names, ";")
	canonical := strings.Join([]string{r.method, r.address.EscapedPath(), "", headers.String(), signed, digest(r.body)}, "\n")
	scopeParts := []string{timestamp[:8], s.region, s.service, "aws4_request"}
	key := []byte("AWS4" + k.Secret)
	for _, part := range append(scopeParts, algorithm+"\n"+timestamp+"\n"+strings.Join(scopeParts, "/")+"\n"+digest(canonical)) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	r.header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x", algorithm, k.ID, strings.Join(scopeParts, "/"), signed, key))
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}
