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

// A Signer makes proofs of whose its keys are.
type Signer struct {
	Keys
	Region      string // of STS; "" for the one host that serves all
	STSEndpoint string // a URL; "" is AWS's own
	ServerID    string // for which servers the proofs are, see Config.ServerIDHeaderValue
	Details     bool   // the proofs let servers ask for path and tags, too
}

// Proof makes a bearer token. It asks AWS whose the keys are if that is needed for the details, and waits for it until ctx ends.
func (s *Signer) Proof(ctx context.Context) (string, error) {
	host, region := "sts.amazonaws.com", "us-east-1"
	if s.Region != "" {
		host, region = "sts."+s.Region+".amazonaws.com"+domainEnd(s.Region), s.Region
	}
	at := &url.URL{Scheme: "https", Host: host, Path: "/"}
	sts, err := newEndpoint("sts", s.STSEndpoint)
	if err != nil {
		return "", fmt.Errorf("the STS endpoint %w", err)
	}
	if sts.fixed != nil {
		at = sts.fixed.JoinPath("/")
	}
	scope := scope{region, "sts"}
	r := s.request(at, url.Values{"Action": {"GetCallerIdentity"}, "Version": {"2011-06-15"}})
	if s.Details {
		r.sign(s.Keys, scope, time.Now())
		who, err := newClient(1).caller(ctx, sts, r)
		if err != nil {
			return "", fmt.Errorf("get AWS caller identity: %w", err)
		}
		about := s.about(who)
		headers, err := json.Marshal(about.header)
		if err != nil {
			return "", err
		}
		for name, value := range map[string]string{"Method": about.method, "Url": about.address.String(), "Headers": string(headers), "Body": about.body} {
			r.header.Set(embeddedHeader+name, value)
		}
	}
	r.sign(s.Keys, scope, time.Now())
	return r.proof()
}

// about makes a signed request to IAM for the details of a role or user.
func (s *Signer) about(who *principal) *request {
	host, region := "iam.amazonaws.com", "us-east-1"
	switch who.partition {
	case "aws-cn":
		host, region = "iam.cn-north-1.amazonaws.com.cn", "cn-north-1"
	case "aws-us-gov":
		host, region = "iam.us-gov.amazonaws.com", "us-gov-west-1"
	}
	form := url.Values{"Action": {"GetRole"}, "RoleName": {who.name}, "Version": {"2010-05-08"}}
	if who.kind == "user" {
		form = url.Values{"Action": {"GetUser"}, "UserName": {who.name}, "Version": {"2010-05-08"}}
	}
	r := s.request(&url.URL{Scheme: "https", Host: host, Path: "/"}, form)
	r.sign(s.Keys, scope{region, "iam"}, time.Now())
	return r
}

// domainEnd is what follows amazonaws.com in the names of hosts of a region.
func domainEnd(region string) string {
	if strings.HasPrefix(region, "cn-") {
		return ".cn"
	}
	return ""
}

func (s *Signer) request(at *url.URL, form url.Values) *request {
	r := &request{method: http.MethodPost, address: at, header: http.Header{"Content-Type": {formType}}, body: form.Encode()}
	if s.ServerID != "" {
		r.header.Set(serverIDHeader, s.ServerID)
	}
	return r
}

// proof writes the request as parseProof reads it.
func (r *request) proof() (string, error) {
	headers, err := json.Marshal(r.header)
	if err != nil {
		return "", err
	}
	text := base64.StdEncoding.EncodeToString
	proof, err := json.Marshal(map[string]string{methodPart: r.method, addressPart: text([]byte(r.address.String())), headersPart: text(headers), bodyPart: text([]byte(r.body))})
	return string(proof), err
}

// algorithm is the name of signatures of the fourth version.
const algorithm = "AWS4-HMAC-SHA256"

// A scope is what a signature is good for, on one day.
type scope struct{ region, service string }

// sign signs a request with all its headers, anew if it was signed before. The address must have no question.
func (r *request) sign(k Keys, s scope, now time.Time) {
	moment := now.UTC().Format("20060102T150405Z")
	r.header.Del("Authorization")
	r.header.Set("X-Amz-Date", moment)
	if k.Session != "" {
		r.header.Set("X-Amz-Security-Token", k.Session)
	}
	lines := map[string]string{"host": r.address.Host}
	for name := range r.header {
		lines[strings.ToLower(name)] = strings.Join(strings.Fields(r.header.Get(name)), " ")
	}
	var names []string
	for name := range lines {
		names = append(names, name)
	}
	slices.Sort(names)
	var headers strings.Builder
	for _, name := range names {
		headers.WriteString(name + ":" + lines[name] + "\n")
	}
	signed := strings.Join(names, ";")
	canonical := strings.Join([]string{r.method, r.address.EscapedPath(), "", headers.String(), signed, digest(r.body)}, "\n")
	day := []string{moment[:8], s.region, s.service, "aws4_request"}
	key := []byte("AWS4" + k.Secret)
	for _, part := range append(day, algorithm+"\n"+moment+"\n"+strings.Join(day, "/")+"\n"+digest(canonical)) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	r.header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x", algorithm, k.ID, strings.Join(day, "/"), signed, key))
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}
