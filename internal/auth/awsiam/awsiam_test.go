package awsiam

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/fakeaws"
)

const role = "arn:aws:iam::123456789012:role/web"

// startAWS starts a fake AWS with a role and two users.
func startAWS(t testing.TB) *fakeaws.AWS {
	a := fakeaws.Start(t)
	a.Principals["ASIAWEB"] = &fakeaws.Principal{Secret: "s1", Session: "session+/=", ARN: "arn:aws:sts::123456789012:assumed-role/web/i-1", UserID: "AROAWEB:i-1",
		Path: "/teams/blue/", Tags: map[string]string{"service-name": "shop", "other": "x"}}
	a.Principals["AKIAEVE"] = &fakeaws.Principal{Secret: "s2", ARN: "arn:aws:iam::123456789012:user/people/eve", UserID: "AIDAEVE", Path: "/people/"}
	a.Principals["AKIAFAR"] = &fakeaws.Principal{Secret: "s3", ARN: "arn:aws:iam::999999999999:user/web", UserID: "AIDAFAR", Path: "/"}
	return a
}

var web = Keys{"ASIAWEB", "s1", "session+/="}

func newChecker(t testing.TB, c Config) *Checker {
	t.Helper()
	k, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func mustToken(t testing.TB, s Signer) string {
	t.Helper()
	text, err := s.BearerToken(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// The signatures are those of AWS's published examples.
func TestSignatures(t *testing.T) {
	u, _ := url.Parse("https://example.amazonaws.com/")
	now := time.Date(2015, 8, 30, 12, 36, 0, 0, time.UTC)
	for method, want := range map[string]string{
		http.MethodGet:  "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31",
		http.MethodPost: "5da7c1a2acd57cee7505fc6676e4e544621c30862966e37dddb68e92efbe5d6b",
	} {
		r := &request{method: method, address: u, header: http.Header{}}
		r.sign(Keys{ID: "AKIDEXAMPLE", Secret: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"}, scope{"us-east-1", "service"}, now)
		if got := r.header.Get("Authorization"); got != "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, SignedHeaders=host;x-amz-date, Signature="+want {
			t.Errorf("%s: %s", method, got)
		}
	}
}

func TestCheckReturnsSigner(t *testing.T) {
	a := startAWS(t)
	config := Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, IAMEndpoint: a.URL}
	for name, s := range map[string]Signer{
		"custom endpoint":   {Keys: web, STSEndpoint: a.URL},
		"global endpoint":   {Keys: web},
		"regional endpoint": {Keys: web, Region: "eu-west-1"},
		"unneeded headers":  {Keys: web, STSEndpoint: a.URL, Details: true, ServerID: "any"},
	} {
		identity, err := newChecker(t, config).Check(t.Context(), mustToken(t, s))
		if err != nil || identity.Name != "web" || identity.ID != "AROAWEB" || identity.Account != "123456789012" || identity.Path != "" || len(identity.Tags) != 0 {
			t.Errorf("%s: %+v, %v", name, identity, err)
		}
	}
	config.EnableIAMEntityDetails, config.IAMEntityTags = true, []string{"service-name", "none"}
	withDetails := mustToken(t, Signer{Keys: web, STSEndpoint: a.URL, Details: true})
	for bound, allowed := range map[string]bool{
		"arn:aws:iam::123456789012:role/teams/blue/web": true, "arn:aws:iam::123456789012:role/teams/*": true, "arn:aws:iam::123456789012:*": true,
		role: false, "arn:aws:iam::123456789012:role/teams/blue/we": false, "arn:aws:iam::123456789012:user/*": false,
		"arn:aws:iam::999999999999:*": false, "arn:aws-cn:iam::123456789012:*": false,
	} {
		config.BoundIAMPrincipalARNs = []string{"arn:aws:iam::1:user/x", bound}
		identity, err := newChecker(t, config).Check(t.Context(), withDetails)
		if allowed != (err == nil) || allowed && (identity.Path != "/teams/blue/" || !maps.Equal(identity.Tags, map[string]string{"service-name": "shop", "none": ""})) {
			t.Errorf("%s: %+v, %v", bound, identity, err)
		}
	}
	// The path of a user is left out unless details are asked for.
	config.EnableIAMEntityDetails, config.IAMEntityTags, config.BoundIAMPrincipalARNs = false, nil, []string{"arn:aws:iam::123456789012:user/eve"}
	if identity, err := newChecker(t, config).Check(t.Context(), mustToken(t, Signer{Keys: Keys{"AKIAEVE", "s2", ""}})); err != nil || identity.ID != "AIDAEVE" {
		t.Errorf("%+v, %v", identity, err)
	}
}

// tamperedToken returns a bearer token whose signed request has been modified by change.
func tamperedToken(t *testing.T, a *fakeaws.AWS, k Keys, change func(r *request)) string {
	t.Helper()
	u, err := url.Parse(a.URL + "/")
	if err != nil {
		t.Fatal(err)
	}
	r := (&Signer{ServerID: "here"}).request(u, url.Values{"Action": {"GetCallerIdentity"}, "Version": {"2011-06-15"}})
	r.sign(k, scope{"us-east-1", "sts"}, time.Now())
	change(r)
	text, err := r.bearerToken()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// Only a GetCallerIdentity request that is signed for AWS and for this server is forwarded.
func TestInvalidRequestsAreNotForwarded(t *testing.T) {
	a := startAWS(t)
	evil := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request reached a host that the client chose") }))
	defer evil.Close()
	k := newChecker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, ServerIDHeaderValue: "here"})
	resign := func(r *request) { r.sign(web, scope{"us-east-1", "sts"}, time.Now()) }
	to := func(address string) func(*request) {
		return func(r *request) { r.address, _ = url.Parse(address); resign(r) }
	}
	header := func(name, value string) func(*request) {
		return func(r *request) { r.header[name] = []string{value}; resign(r) }
	}
	body := func(text string) func(*request) { return func(r *request) { r.body = text; resign(r) } }
	for name, c := range map[string]struct {
		change  func(*request)
		wantErr string
	}{
		"another host":           {to(evil.URL + "/"), "neither an AWS endpoint"},
		"a bucket":               {to("https://sts.s3.amazonaws.com/"), "neither an AWS endpoint"},
		"a bucket of a region":   {to("https://sts.s3-us-west-2.amazonaws.com/"), "neither an AWS endpoint"},
		"host with a suffix":     {to("https://sts.amazonaws.com.evil.example/"), "neither an AWS endpoint"},
		"AWS host in the path":   {to("https://evil.example/sts.amazonaws.com"), "neither an AWS endpoint"},
		"IAM":                    {to("https://iam.amazonaws.com/"), "neither an AWS endpoint"},
		"AWS in plaintext":       {to("http://sts.amazonaws.com/"), "neither an AWS endpoint"},
		"a path":                 {to("https://sts.amazonaws.com/x"), "neither an AWS endpoint"},
		"a path of the endpoint": {to(a.URL + "/x"), "neither an AWS endpoint"},
		"userinfo":               {to("https://sts.amazonaws.com@evil.example/"), "no query string"},
		"query string":           {to(a.URL + "/?Action=GetSessionToken"), "no query string"},
		"empty query string":     {to(a.URL + "/?"), "no query string"},
		"GET":                    {func(r *request) { r.method = "GET"; resign(r) }, "POST"},
		"another action":         {body("Action=GetSessionToken&Version=2011-06-15"), "action must be GetCallerIdentity"},
		"two actions":            {body("Action=GetCallerIdentity&Action=GetSessionToken"), "duplicate or unexpected parameter"},
		"extra parameter":        {body("Action=GetCallerIdentity&RoleArn=x"), "unexpected parameter"},
		"malformed form":         {body("Action=GetCallerIdentity;x"), "not form-encoded"},
		"no body":                {body(""), "action must be"},
		"wrong Content-Type":     {header("Content-Type", "application/json"), "Content-Type"},
		"signed Accept":          {header("Accept", "application/json"), `"Accept" is signed`},
		"another target":         {header("X-Amz-Target", "x"), `"X-Amz-Target" is signed`},
		"two lines":              {header("User-Agent", "a\r\nX-Evil: b"), "one single-line value"},
		"another server":         {header(serverIDHeader, "there"), "not signed for this server"},
		"no server ID":           {func(r *request) { r.header.Del(serverIDHeader); resign(r) }, "not signed for this server"},
		"unsigned server ID": {func(r *request) {
			r.header.Del(serverIDHeader)
			resign(r)
			r.header.Set(serverIDHeader, "here")
		}, "not signed for this server"},
		"a header twice":          {func(r *request) { r.header["x-consul-iam-serverid"] = []string{"there"} }, "twice"},
		"two values":              {func(r *request) { r.header[serverIDHeader] = []string{"here", "there"} }, "one single-line value"},
		"a signed header missing": {func(r *request) { r.header.Del("X-Amz-Date") }, "signed but missing"},
		"another service":         {func(r *request) { r.sign(web, scope{"us-east-1", "iam"}, time.Now()) }, "a service other than"},
		"no signature":            {func(r *request) { r.header.Del("Authorization") }, "no AWS Signature Version 4"},
		"unsigned host": {func(r *request) {
			r.header.Set("Authorization", strings.Replace(r.header.Get("Authorization"), ";host;", ";", 1))
		}, "covers host"},
	} {
		identity, err := k.Check(t.Context(), tamperedToken(t, a, web, c.change))
		if err == nil || !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s: %+v, %v", name, identity, err)
		}
		if requests := a.TakeRequests(); len(requests) != 0 {
			t.Errorf("%s: AWS received %v", name, requests)
		}
	}
	unsigned := tamperedToken(t, a, web, func(r *request) { r.header.Set("X-Amz-Target", "x"); r.header.Set("Accept", "application/json") })
	a.Override = func(w http.ResponseWriter, r *http.Request) {
		t.Logf("forwarded: %v", r.Header)
		w.WriteHeader(http.StatusTeapot)
	}
	if _, err := k.Check(t.Context(), unsigned); err == nil || !strings.Contains(err.Error(), "418") {
		t.Errorf("%v", err)
	}
	a.Override = func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Amz-Target")+r.Header.Get("Accept") != "" {
			t.Errorf("unsigned headers were forwarded: %v", r.Header)
		}
		http.Redirect(w, r, evil.URL, http.StatusTemporaryRedirect)
	}
	if _, err := k.Check(t.Context(), unsigned); err == nil || !strings.Contains(err.Error(), "307") {
		t.Errorf("redirect: %v", err)
	}
}

// AWS rejects wrong and expired signatures. The errors must not echo the signed request.
func TestRejectedSignatures(t *testing.T) {
	a := startAWS(t)
	k := newChecker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, MaxRetries: 3})
	for wantErr, change := range map[string]func(*request){
		"signature we calculated does not match": func(r *request) { r.sign(Keys{"ASIAWEB", "wrong", web.Session}, scope{"us-east-1", "sts"}, time.Now()) },
		"Signature expired":                      func(r *request) { r.sign(web, scope{"us-east-1", "sts"}, time.Now().Add(-fakeaws.Window-time.Minute)) },
		"security token included":                func(r *request) { r.sign(Keys{"ASIAWEB", "s1", "old"}, scope{"us-east-1", "sts"}, time.Now()) },
		"does not match the signature":           func(r *request) { r.body = "Action=GetCallerIdentity" },
	} {
		_, err := k.Check(t.Context(), tamperedToken(t, a, web, change))
		if err == nil || !strings.Contains(err.Error(), wantErr) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", wantErr, err)
		}
		if requests := a.TakeRequests(); len(requests) != 1 {
			t.Errorf("%s: AWS received %d requests", wantErr, len(requests))
		}
	}
	if _, err := k.Check(t.Context(), mustToken(t, Signer{Keys: Keys{"AKIAFAR", "s3", ""}})); err == nil || !strings.Contains(err.Error(), "arn:aws:iam::999999999999:user/web is not listed in BoundIAMPrincipalARNs") {
		t.Errorf("unbound principal: %v", err)
	}
}

// The embedded IAM request must be valid and must describe the signer.
func TestEntityDetailsMustMatchSigner(t *testing.T) {
	a := startAWS(t)
	k := newChecker(t, Config{BoundIAMPrincipalARNs: []string{"arn:aws:iam::123456789012:role/*"}, STSEndpoint: a.URL, IAMEndpoint: a.URL, EnableIAMEntityDetails: true, ServerIDHeaderValue: "here"})
	eve := Keys{"AKIAEVE", "s2", ""}
	embed := func(iamReq *request) string {
		return tamperedToken(t, a, eve, func(r *request) {
			headers := fmt.Sprintf(`{"Authorization": [%q], "Content-Type": [%q], "X-Amz-Date": [%q], %q: [%q]}`, iamReq.header.Get("Authorization"),
				iamReq.header.Get("Content-Type"), iamReq.header.Get("X-Amz-Date"), serverIDHeader, iamReq.header.Get(serverIDHeader))
			for name, value := range map[string]string{"Method": iamReq.method, "Url": iamReq.address.String(), "Headers": headers, "Body": iamReq.body} {
				r.header.Set(embeddedHeader+name, value)
			}
			r.sign(eve, scope{"us-east-1", "sts"}, time.Now())
		})
	}
	s := Signer{Keys: eve, ServerID: "here"}
	if _, err := k.Check(t.Context(), embed(s.entityRequest(&principal{kind: "role", name: "web"}))); err == nil || !strings.Contains(err.Error(), "other than the signer") {
		t.Errorf("another principal's role: %v", err)
	}
	if _, err := k.Check(t.Context(), embed(s.entityRequest(&principal{kind: "user", name: "eve"}))); err == nil || !strings.Contains(err.Error(), "user/people/eve is not listed") {
		t.Errorf("unbound principal: %v", err)
	}
	toBucket := s.entityRequest(&principal{kind: "user", name: "eve"})
	toBucket.address, _ = url.Parse("https://iam.s3.amazonaws.com/")
	toBucket.sign(eve, scope{"us-east-1", "iam"}, time.Now())
	if _, err := k.Check(t.Context(), embed(toBucket)); err == nil || !strings.Contains(err.Error(), "invalid IAM request: signed URL is neither") {
		t.Errorf("a bucket: %v", err)
	}
	for _, body := range []string{"Action=GetRole&UserName=eve", "Action=GetUser", "Action=ListUsers", "Action=GetUser&UserName=eve&UserName=web"} {
		invalid := s.entityRequest(&principal{kind: "user", name: "eve"})
		invalid.body = body
		invalid.sign(eve, scope{"us-east-1", "iam"}, time.Now())
		if _, err := k.Check(t.Context(), embed(invalid)); err == nil || !regexp.MustCompile("invalid IAM request: (body|action)").MatchString(err.Error()) {
			t.Errorf("%s: %v", body, err)
		}
	}
	s.ServerID = "there"
	if _, err := k.Check(t.Context(), embed(s.entityRequest(&principal{kind: "user", name: "eve"}))); err == nil || !strings.Contains(err.Error(), "not signed for this server") {
		t.Errorf("a request to IAM for another server: %v", err)
	}
	if _, err := k.Check(t.Context(), tamperedToken(t, a, eve, func(*request) {})); err == nil || !strings.Contains(err.Error(), "-aws-include-entity") {
		t.Errorf("without details: %v", err)
	}
}

func TestMalformedSTSResponses(t *testing.T) {
	a := startAWS(t)
	k := newChecker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL})
	bearer := mustToken(t, Signer{Keys: web})
	const result = "<GetCallerIdentityResult><Arn>" + role + "</Arn><UserId>AROAWEB</UserId><Account>123456789012</Account></GetCallerIdentityResult>"
	const valid = "<GetCallerIdentityResponse>" + result + "</GetCallerIdentityResponse>"
	for name, c := range map[string]struct {
		contentType, body string
		ok                bool
	}{
		"good":               {"text/xml", "<?xml version=\"1.0\"?>\n" + valid + "\n", true},
		"a charset":          {"text/xml; charset=utf-8", valid, true},
		"JSON":               {"application/json", valid, false},
		"no Content-Type":    {"", valid, false},
		"text before":        {"text/xml", "x" + valid, false},
		"text after":         {"text/xml", valid + "x", false},
		"two documents":      {"text/xml", valid + valid, false},
		"two results":        {"text/xml", "<GetCallerIdentityResponse>" + result + result + "</GetCallerIdentityResponse>", false},
		"two ARNs":           {"text/xml", strings.Replace(valid, "<UserId>", "<Arn>x</Arn><UserId>", 1), false},
		"wrong root element": {"text/xml", "<AssumeRoleResponse>" + valid + "</AssumeRoleResponse>", false},
		"DOCTYPE":            {"text/xml", "<!DOCTYPE a>" + valid, false},
		"another account":    {"text/xml", strings.Replace(valid, "<Account>1", "<Account>2", 1), false},
		"no id":              {"text/xml", strings.Replace(valid, "AROAWEB", "", 1), false},
		"truncated":          {"text/xml", valid[:len(valid)-3], false},
		"empty":              {"text/xml", "", false},
		"root user":          {"text/xml", strings.Replace(valid, "role/web", "root", 1), false},
		"too large":          {"text/xml", valid + strings.Repeat(" ", maxResponseSize), false},
	} {
		a.Override = func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["Content-Type"] = []string{c.contentType}
			fmt.Fprint(w, c.body)
		}
		if identity, err := k.Check(t.Context(), bearer); c.ok != (err == nil) {
			t.Errorf("%s: %+v, %v", name, identity, err)
		}
	}
}

// Transient failures are retried up to MaxRetries times.
func TestRetries(t *testing.T) {
	a := startAWS(t)
	bearer := mustToken(t, Signer{Keys: web})
	errorBody := `<ErrorResponse><Error><Code>%s</Code><Message>Rate exceeded</Message></Error></ErrorResponse>`
	for _, c := range []struct {
		status        int
		code          string
		retries, want int
	}{{503, "503", 0, 1}, {503, "503", 1, 2}, {400, "Throttling", 1, 2}, {400, "ValidationError", 1, 1}} {
		a.Override = func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprintf(w, errorBody, c.code)
		}
		if _, err := newChecker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, MaxRetries: c.retries}).Check(t.Context(), bearer); err == nil || !strings.Contains(err.Error(), c.code) {
			t.Error(err)
		}
		if requests := a.TakeRequests(); len(requests) != c.want {
			t.Errorf("%d %s: with %d retries AWS received %d requests", c.status, c.code, c.retries, len(requests))
		}
	}
}

func TestInvalidConfig(t *testing.T) {
	good := func() Config { return Config{BoundIAMPrincipalARNs: []string{role}} }
	for wantErr, change := range map[string]func(*Config){
		"BoundIAMPrincipalARNs must list":                  func(c *Config) { c.BoundIAMPrincipalARNs = nil },
		"BoundIAMPrincipalARNs[0]: must be":                func(c *Config) { c.BoundIAMPrincipalARNs = []string{"web"} },
		"BoundIAMPrincipalARNs[0]: must be a role or user": func(c *Config) { c.BoundIAMPrincipalARNs = []string{"arn:aws:s3:::x"} },
		"role/web":                         func(c *Config) { c.BoundIAMPrincipalARNs = []string{"arn:aws:iam::1:role/team/web"} },
		"not a role or":                    func(c *Config) { c.BoundIAMPrincipalARNs = []string{"arn:aws:iam::1:root"} },
		"such as":                          func(c *Config) { c.BoundIAMPrincipalARNs = []string{"arn:aws:sts::1:assumed-role/web/i-1"} },
		"only with EnableIAMEntityDetails": func(c *Config) { c.BoundIAMPrincipalARNs = []string{"arn:aws:iam::1:*"} },
		"BoundIAMPrincipalARNs[0]: must be a role or user ARN": func(c *Config) { c.BoundIAMPrincipalARNs, c.EnableIAMEntityDetails = []string{"arn:aws:iam::*"}, true },
		"only one *": func(c *Config) {
			c.BoundIAMPrincipalARNs, c.EnableIAMEntityDetails = []string{"arn:aws:iam::1:*/*"}, true
		},
		"IAMEntityTags":      func(c *Config) { c.IAMEntityTags = []string{"x"} },
		"MaxRetries":         func(c *Config) { c.MaxRetries = -1 },
		"STSEndpoint must":   func(c *Config) { c.STSEndpoint = "sts.amazonaws.com" },
		"IAMEndpoint must":   func(c *Config) { c.IAMEndpoint = "https://u:p@x" },
		"IAMEndpoint must b": func(c *Config) { c.IAMEndpoint = "file:///x" },
	} {
		c := good()
		change(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: %v", wantErr, err)
		}
	}
}

func FuzzBearerToken(f *testing.F) {
	s := Signer{Keys: web, ServerID: "here"}
	good, err := s.BearerToken(f.Context())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good, "")
	f.Add("{}", `{"Authorization": ["AWS4-HMAC-SHA256 Credential=a/b/c/sts/aws4_request, SignedHeaders=host;x-amz-date, Signature=x"], "x-amz-date": ["x"]}`)
	k := newChecker(f, Config{BoundIAMPrincipalARNs: []string{role}})
	f.Fuzz(func(t *testing.T, bearer, headers string) {
		if headers != "" {
			e := base64.StdEncoding.EncodeToString
			bearer = fmt.Sprintf(`{"iam_http_request_method": "POST", "iam_request_url": %q, "iam_request_headers": %q, "iam_request_body": %q}`,
				e([]byte("https://sts.amazonaws.com/")), e([]byte(headers)), e([]byte("Action=GetCallerIdentity")))
		}
		r, err := parseBearerToken(bearer)
		if err != nil || k.validate(r, k.sts, "GetCallerIdentity") != nil {
			return
		}
		// An accepted request goes to AWS, has one action and has only allowed headers.
		to, err := k.sts.route(r.address)
		if u, bad := url.Parse(to); err != nil || bad != nil || !awsHost.MatchString(u.Host) || u.Scheme != "https" {
			t.Errorf("routed to %s: %v", to, err)
		}
		for name, values := range r.header {
			if len(values) != 1 || strings.ContainsAny(values[0], "\r\n") || name != "Authorization" && !strings.Contains(strings.Join(k.allowed, " "), name) {
				t.Errorf("%s: %q would be forwarded", name, values)
			}
		}
		form, err := url.ParseQuery(r.body)
		if err != nil || form.Get("Action") != "GetCallerIdentity" || len(form) > 2 {
			t.Errorf("%q would be forwarded", r.body)
		}
		if _, err := r.bearerToken(); err != nil {
			t.Error(err)
		}
	})
}
