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

	"lictor/internal/test/fakeaws"
)

const role = "arn:aws:iam::123456789012:role/web"

// start starts an AWS that knows a role and two users.
func start(t testing.TB) *fakeaws.AWS {
	a := fakeaws.Start(t)
	a.Principals["ASIAWEB"] = &fakeaws.Principal{Secret: "s1", Session: "session+/=", ARN: "arn:aws:sts::123456789012:assumed-role/web/i-1", UserID: "AROAWEB:i-1",
		Path: "/teams/blue/", Tags: map[string]string{"service-name": "shop", "other": "x"}}
	a.Principals["AKIAEVE"] = &fakeaws.Principal{Secret: "s2", ARN: "arn:aws:iam::123456789012:user/people/eve", UserID: "AIDAEVE", Path: "/people/"}
	a.Principals["AKIAFAR"] = &fakeaws.Principal{Secret: "s3", ARN: "arn:aws:iam::999999999999:user/web", UserID: "AIDAFAR", Path: "/"}
	return a
}

var web = Keys{"ASIAWEB", "s1", "session+/="}

func checker(t testing.TB, c Config) *Checker {
	t.Helper()
	k, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func proof(t testing.TB, s Signer) string {
	t.Helper()
	text, err := s.Proof(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// The signatures are those of AWS's published examples.
func TestSignatures(t *testing.T) {
	at, _ := url.Parse("https://example.amazonaws.com/")
	now := time.Date(2015, 8, 30, 12, 36, 0, 0, time.UTC)
	for method, want := range map[string]string{
		http.MethodGet:  "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31",
		http.MethodPost: "5da7c1a2acd57cee7505fc6676e4e544621c30862966e37dddb68e92efbe5d6b",
	} {
		r := &request{method: method, address: at, header: http.Header{}}
		r.sign(Keys{ID: "AKIDEXAMPLE", Secret: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"}, scope{"us-east-1", "service"}, now)
		if got := r.header.Get("Authorization"); got != "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, SignedHeaders=host;x-amz-date, Signature="+want {
			t.Errorf("%s: %s", method, got)
		}
	}
}

func TestWhoHasSigned(t *testing.T) {
	a := start(t)
	config := Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, IAMEndpoint: a.URL}
	for name, s := range map[string]Signer{
		"at the endpoint":   {Keys: web, STSEndpoint: a.URL},
		"for AWS's host":    {Keys: web},
		"for one of AWS's":  {Keys: web, Region: "eu-west-1"},
		"with more than is": {Keys: web, STSEndpoint: a.URL, Details: true, ServerID: "any"},
	} {
		who, err := checker(t, config).Check(t.Context(), proof(t, s))
		if err != nil || who.Name != "web" || who.ID != "AROAWEB" || who.Account != "123456789012" || who.Path != "" || len(who.Tags) != 0 {
			t.Errorf("%s: %+v, %v", name, who, err)
		}
	}
	config.EnableIAMEntityDetails, config.IAMEntityTags = true, []string{"service-name", "none"}
	withDetails := proof(t, Signer{Keys: web, STSEndpoint: a.URL, Details: true})
	for bound, comes := range map[string]bool{
		"arn:aws:iam::123456789012:role/teams/blue/web": true, "arn:aws:iam::123456789012:role/teams/*": true, "arn:aws:iam::123456789012:*": true,
		role: false, "arn:aws:iam::123456789012:role/teams/blue/we": false, "arn:aws:iam::123456789012:user/*": false,
		"arn:aws:iam::999999999999:*": false, "arn:aws-cn:iam::123456789012:*": false,
	} {
		config.BoundIAMPrincipalARNs = []string{"arn:aws:iam::1:user/x", bound}
		who, err := checker(t, config).Check(t.Context(), withDetails)
		if comes != (err == nil) || comes && (who.Path != "/teams/blue/" || !maps.Equal(who.Tags, map[string]string{"service-name": "shop", "none": ""})) {
			t.Errorf("%s: %+v, %v", bound, who, err)
		}
	}
	// The path of a user is left out unless details are asked for.
	config.EnableIAMEntityDetails, config.IAMEntityTags, config.BoundIAMPrincipalARNs = false, nil, []string{"arn:aws:iam::123456789012:user/eve"}
	if who, err := checker(t, config).Check(t.Context(), proof(t, Signer{Keys: Keys{"AKIAEVE", "s2", ""}})); err != nil || who.ID != "AIDAEVE" {
		t.Errorf("%+v, %v", who, err)
	}
}

// forged makes a proof of somebody who has keys, and signs what they like.
func forged(t *testing.T, a *fakeaws.AWS, k Keys, change func(r *request)) string {
	t.Helper()
	at, err := url.Parse(a.URL + "/")
	if err != nil {
		t.Fatal(err)
	}
	r := (&Signer{ServerID: "here"}).request(at, url.Values{"Action": {"GetCallerIdentity"}, "Version": {"2011-06-15"}})
	r.sign(k, scope{"us-east-1", "sts"}, time.Now())
	change(r)
	text, err := r.proof()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// What is not the question who somebody is, to AWS, for this server, is sent nowhere.
func TestWhatIsNotSentOn(t *testing.T) {
	a := start(t)
	evil := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a host of the bearer token was asked") }))
	defer evil.Close()
	k := checker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, ServerIDHeaderValue: "here"})
	anew := func(r *request) { r.sign(web, scope{"us-east-1", "sts"}, time.Now()) }
	to := func(address string) func(*request) {
		return func(r *request) { r.address, _ = url.Parse(address); anew(r) }
	}
	header := func(name, value string) func(*request) {
		return func(r *request) { r.header[name] = []string{value}; anew(r) }
	}
	body := func(text string) func(*request) { return func(r *request) { r.body = text; anew(r) } }
	for name, c := range map[string]struct {
		change func(*request)
		says   string
	}{
		"another host":           {to(evil.URL + "/"), "neither an AWS endpoint"},
		"a bucket":               {to("https://sts.s3.amazonaws.com/"), "neither an AWS endpoint"},
		"a bucket of a region":   {to("https://sts.s3-us-west-2.amazonaws.com/"), "neither an AWS endpoint"},
		"a longer name":          {to("https://sts.amazonaws.com.evil.example/"), "neither an AWS endpoint"},
		"a name in front":        {to("https://evil.example/sts.amazonaws.com"), "neither an AWS endpoint"},
		"IAM":                    {to("https://iam.amazonaws.com/"), "neither an AWS endpoint"},
		"AWS in plaintext":       {to("http://sts.amazonaws.com/"), "neither an AWS endpoint"},
		"a path":                 {to("https://sts.amazonaws.com/x"), "neither an AWS endpoint"},
		"a path of the endpoint": {to(a.URL + "/x"), "neither an AWS endpoint"},
		"a user":                 {to("https://sts.amazonaws.com@evil.example/"), "no query string"},
		"a question":             {to(a.URL + "/?Action=GetSessionToken"), "no query string"},
		"an empty question":      {to(a.URL + "/?"), "no query string"},
		"GET":                    {func(r *request) { r.method = "GET"; anew(r) }, "POST"},
		"another action":         {body("Action=GetSessionToken&Version=2011-06-15"), "action must be GetCallerIdentity"},
		"two actions":            {body("Action=GetCallerIdentity&Action=GetSessionToken"), "duplicate or unexpected parameter"},
		"more":                   {body("Action=GetCallerIdentity&RoleArn=x"), "unexpected parameter"},
		"no form":                {body("Action=GetCallerIdentity;x"), "not form-encoded"},
		"no body":                {body(""), "action must be"},
		"another form of body":   {header("Content-Type", "application/json"), "Content-Type"},
		"another form of answer": {header("Accept", "application/json"), `"Accept" is signed`},
		"another target":         {header("X-Amz-Target", "x"), `"X-Amz-Target" is signed`},
		"two lines":              {header("User-Agent", "a\r\nX-Evil: b"), "one single-line value"},
		"another server":         {header(serverIDHeader, "there"), "not signed for this server"},
		"no server":              {func(r *request) { r.header.Del(serverIDHeader); anew(r) }, "not signed for this server"},
		"a server not signed": {func(r *request) {
			r.header.Del(serverIDHeader)
			anew(r)
			r.header.Set(serverIDHeader, "here")
		}, "not signed for this server"},
		"a header twice":          {func(r *request) { r.header["x-consul-iam-serverid"] = []string{"there"} }, "twice"},
		"two values":              {func(r *request) { r.header[serverIDHeader] = []string{"here", "there"} }, "one single-line value"},
		"a signed header missing": {func(r *request) { r.header.Del("X-Amz-Date") }, "signed but missing"},
		"another service":         {func(r *request) { r.sign(web, scope{"us-east-1", "iam"}, time.Now()) }, "a service other than"},
		"no signature":            {func(r *request) { r.header.Del("Authorization") }, "no AWS Signature Version 4"},
		"a signature of nothing": {func(r *request) {
			r.header.Set("Authorization", strings.Replace(r.header.Get("Authorization"), ";host;", ";", 1))
		}, "covers host"},
	} {
		who, err := k.Check(t.Context(), forged(t, a, web, c.change))
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %+v, %v", name, who, err)
		}
		if asked := a.TakeRequests(); len(asked) != 0 {
			t.Errorf("%s: AWS is asked for %v", name, asked)
		}
	}
	unsigned := forged(t, a, web, func(r *request) { r.header.Set("X-Amz-Target", "x"); r.header.Set("Accept", "application/json") })
	a.Override = func(w http.ResponseWriter, r *http.Request) {
		t.Logf("sent on: %v", r.Header)
		w.WriteHeader(http.StatusTeapot)
	}
	if _, err := k.Check(t.Context(), unsigned); err == nil || !strings.Contains(err.Error(), "418") {
		t.Errorf("%v", err)
	}
	a.Override = func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Amz-Target")+r.Header.Get("Accept") != "" {
			t.Errorf("what is not signed is sent on: %v", r.Header)
		}
		http.Redirect(w, r, evil.URL, http.StatusTemporaryRedirect)
	}
	if _, err := k.Check(t.Context(), unsigned); err == nil || !strings.Contains(err.Error(), "307") {
		t.Errorf("sent elsewhere: %v", err)
	}
}

// AWS refuses signatures that are wrong or old, and what it says of why holds nothing that was signed.
func TestRefusedSignatures(t *testing.T) {
	a := start(t)
	k := checker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, MaxRetries: 3})
	for says, change := range map[string]func(*request){
		"signature we calculated does not match": func(r *request) { r.sign(Keys{"ASIAWEB", "wrong", web.Session}, scope{"us-east-1", "sts"}, time.Now()) },
		"Signature expired":                      func(r *request) { r.sign(web, scope{"us-east-1", "sts"}, time.Now().Add(-fakeaws.Window-time.Minute)) },
		"security token included":                func(r *request) { r.sign(Keys{"ASIAWEB", "s1", "old"}, scope{"us-east-1", "sts"}, time.Now()) },
		"does not match the signature":           func(r *request) { r.body = "Action=GetCallerIdentity" },
	} {
		_, err := k.Check(t.Context(), forged(t, a, web, change))
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", says, err)
		}
		if asked := a.TakeRequests(); len(asked) != 1 {
			t.Errorf("%s: AWS is asked %d times", says, len(asked))
		}
	}
	if _, err := k.Check(t.Context(), proof(t, Signer{Keys: Keys{"AKIAFAR", "s3", ""}})); err == nil || !strings.Contains(err.Error(), "arn:aws:iam::999999999999:user/web is not listed in BoundIAMPrincipalARNs") {
		t.Errorf("a stranger: %v", err)
	}
}

// Details are those of who has signed, whoever else is asked for.
func TestDetailsOfOthers(t *testing.T) {
	a := start(t)
	k := checker(t, Config{BoundIAMPrincipalARNs: []string{"arn:aws:iam::123456789012:role/*"}, STSEndpoint: a.URL, IAMEndpoint: a.URL, EnableIAMEntityDetails: true, ServerIDHeaderValue: "here"})
	eve := Keys{"AKIAEVE", "s2", ""}
	embed := func(about *request) string {
		return forged(t, a, eve, func(r *request) {
			headers := fmt.Sprintf(`{"Authorization": [%q], "Content-Type": [%q], "X-Amz-Date": [%q], %q: [%q]}`, about.header.Get("Authorization"),
				about.header.Get("Content-Type"), about.header.Get("X-Amz-Date"), serverIDHeader, about.header.Get(serverIDHeader))
			for name, value := range map[string]string{"Method": about.method, "Url": about.address.String(), "Headers": headers, "Body": about.body} {
				r.header.Set(embeddedHeader+name, value)
			}
			r.sign(eve, scope{"us-east-1", "sts"}, time.Now())
		})
	}
	s := Signer{Keys: eve, ServerID: "here"}
	if _, err := k.Check(t.Context(), embed(s.about(&principal{kind: "role", name: "web"}))); err == nil || !strings.Contains(err.Error(), "other than the signer") {
		t.Errorf("another's role: %v", err)
	}
	if _, err := k.Check(t.Context(), embed(s.about(&principal{kind: "user", name: "eve"}))); err == nil || !strings.Contains(err.Error(), "user/people/eve is not listed") {
		t.Errorf("who is not bound: %v", err)
	}
	elsewhere := s.about(&principal{kind: "user", name: "eve"})
	elsewhere.address, _ = url.Parse("https://iam.s3.amazonaws.com/")
	elsewhere.sign(eve, scope{"us-east-1", "iam"}, time.Now())
	if _, err := k.Check(t.Context(), embed(elsewhere)); err == nil || !strings.Contains(err.Error(), "invalid IAM request: signed URL is neither") {
		t.Errorf("a bucket: %v", err)
	}
	for _, body := range []string{"Action=GetRole&UserName=eve", "Action=GetUser", "Action=ListUsers", "Action=GetUser&UserName=eve&UserName=web"} {
		odd := s.about(&principal{kind: "user", name: "eve"})
		odd.body = body
		odd.sign(eve, scope{"us-east-1", "iam"}, time.Now())
		if _, err := k.Check(t.Context(), embed(odd)); err == nil || !regexp.MustCompile("invalid IAM request: (body|action)").MatchString(err.Error()) {
			t.Errorf("%s: %v", body, err)
		}
	}
	s.ServerID = "there"
	if _, err := k.Check(t.Context(), embed(s.about(&principal{kind: "user", name: "eve"}))); err == nil || !strings.Contains(err.Error(), "not signed for this server") {
		t.Errorf("a request to IAM for another server: %v", err)
	}
	if _, err := k.Check(t.Context(), forged(t, a, eve, func(*request) {})); err == nil || !strings.Contains(err.Error(), "-aws-include-entity") {
		t.Errorf("without details: %v", err)
	}
}

func TestOddAnswers(t *testing.T) {
	a := start(t)
	k := checker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL})
	bearer := proof(t, Signer{Keys: web})
	const result = "<GetCallerIdentityResult><Arn>" + role + "</Arn><UserId>AROAWEB</UserId><Account>123456789012</Account></GetCallerIdentityResult>"
	const whole = "<GetCallerIdentityResponse>" + result + "</GetCallerIdentityResponse>"
	for name, c := range map[string]struct {
		kind, body string
		good       bool
	}{
		"good":               {"text/xml", "<?xml version=\"1.0\"?>\n" + whole + "\n", true},
		"a charset":          {"text/xml; charset=utf-8", whole, true},
		"JSON":               {"application/json", whole, false},
		"no kind":            {"", whole, false},
		"text before":        {"text/xml", "x" + whole, false},
		"text behind":        {"text/xml", whole + "x", false},
		"two documents":      {"text/xml", whole + whole, false},
		"two results":        {"text/xml", "<GetCallerIdentityResponse>" + result + result + "</GetCallerIdentityResponse>", false},
		"two names":          {"text/xml", strings.Replace(whole, "<UserId>", "<Arn>x</Arn><UserId>", 1), false},
		"inside another":     {"text/xml", "<AssumeRoleResponse>" + whole + "</AssumeRoleResponse>", false},
		"a declaration":      {"text/xml", "<!DOCTYPE a>" + whole, false},
		"another account":    {"text/xml", strings.Replace(whole, "<Account>1", "<Account>2", 1), false},
		"no id":              {"text/xml", strings.Replace(whole, "AROAWEB", "", 1), false},
		"cut":                {"text/xml", whole[:len(whole)-3], false},
		"nothing":            {"text/xml", "", false},
		"the account itself": {"text/xml", strings.Replace(whole, "role/web", "root", 1), false},
		"too much":           {"text/xml", whole + strings.Repeat(" ", maxAnswer), false},
	} {
		a.Override = func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["Content-Type"] = []string{c.kind}
			fmt.Fprint(w, c.body)
		}
		if who, err := k.Check(t.Context(), bearer); c.good != (err == nil) {
			t.Errorf("%s: %+v, %v", name, who, err)
		}
	}
}

// Failures that may pass are tried again as often as configured.
func TestRetries(t *testing.T) {
	a := start(t)
	bearer := proof(t, Signer{Keys: web})
	refused := `<ErrorResponse><Error><Code>%s</Code><Message>Rate exceeded</Message></Error></ErrorResponse>`
	for _, c := range []struct {
		status        int
		code          string
		retries, want int
	}{{503, "503", 0, 1}, {503, "503", 1, 2}, {400, "Throttling", 1, 2}, {400, "ValidationError", 1, 1}} {
		a.Override = func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprintf(w, refused, c.code)
		}
		if _, err := checker(t, Config{BoundIAMPrincipalARNs: []string{role}, STSEndpoint: a.URL, MaxRetries: c.retries}).Check(t.Context(), bearer); err == nil || !strings.Contains(err.Error(), c.code) {
			t.Error(err)
		}
		if asked := a.TakeRequests(); len(asked) != c.want {
			t.Errorf("%d %s: with %d retries AWS is asked %d times", c.status, c.code, c.retries, len(asked))
		}
	}
}

func TestConfigsAreChecked(t *testing.T) {
	good := func() Config { return Config{BoundIAMPrincipalARNs: []string{role}} }
	for says, change := range map[string]func(*Config){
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
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", says, err)
		}
	}
}

func FuzzProof(f *testing.F) {
	s := Signer{Keys: web, ServerID: "here"}
	good, err := s.Proof(f.Context())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good, "")
	f.Add("{}", `{"Authorization": ["AWS4-HMAC-SHA256 Credential=a/b/c/sts/aws4_request, SignedHeaders=host;x-amz-date, Signature=x"], "x-amz-date": ["x"]}`)
	k := checker(f, Config{BoundIAMPrincipalARNs: []string{role}})
	f.Fuzz(func(t *testing.T, bearer, headers string) {
		if headers != "" {
			e := base64.StdEncoding.EncodeToString
			bearer = fmt.Sprintf(`{"iam_http_request_method": "POST", "iam_request_url": %q, "iam_request_headers": %q, "iam_request_body": %q}`,
				e([]byte("https://sts.amazonaws.com/")), e([]byte(headers)), e([]byte("Action=GetCallerIdentity")))
		}
		r, err := parseProof(bearer)
		if err != nil || k.check(r, k.sts, "GetCallerIdentity") != nil {
			return
		}
		// What may be sent on goes to AWS, asks one thing, and has no header that is not allowed.
		to, err := k.sts.route(r.address)
		if u, bad := url.Parse(to); err != nil || bad != nil || !own.MatchString(u.Host) || u.Scheme != "https" {
			t.Errorf("it is sent to %s: %v", to, err)
		}
		for name, values := range r.header {
			if len(values) != 1 || strings.ContainsAny(values[0], "\r\n") || name != "Authorization" && !strings.Contains(strings.Join(k.allowed, " "), name) {
				t.Errorf("%s: %q is sent on", name, values)
			}
		}
		form, err := url.ParseQuery(r.body)
		if err != nil || form.Get("Action") != "GetCallerIdentity" || len(form) > 2 {
			t.Errorf("%q is sent on", r.body)
		}
		if _, err := r.proof(); err != nil {
			t.Error(err)
		}
	})
}
