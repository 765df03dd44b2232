package problem

import (
	"errors"
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://idp/keys?key=s3cret&v=1": EOF`:           `Get "https://idp/keys": EOF`,
		`Get "https://idp/keys?key=s3 cret": EOF`:              `Get "https://idp/keys": EOF`,
		`Get "https://idp/keys?key=s3\"cret": EOF`:             `Get "https://idp/keys": EOF`,
		`Get "https://ann:p@ss@idp/keys": EOF`:                 `Get "https://idp/keys": EOF`,
		`fetch https://ann@idp?key=s3cret: status 500`:         `fetch https://idp: status 500`,
		`tried [http://a/?k=1 http://[::1]:80/?k=2], gave up`:  `tried [http://a/ http://[::1]:80/], gave up`,
		`"http://a?k=1" and "http://b?k=2"`:                    `"http://a" and "http://b"`,
		`is http://a/@b up? Ask ann@example.com, or see ?help`: `is http://a/@b up? Ask ann@example.com, or see ?help`,
		`spiffe://cluster.consul/ns/default/dc/dc1/svc/web`:    `spiffe://cluster.consul/ns/default/dc/dc1/svc/web`,
	} {
		if got := Redact(text); got != want {
			t.Errorf("Redact(%s) = %s, want %s", text, got, want)
		}
	}
}

func TestProblemOmitsURLCredentials(t *testing.T) {
	withTracker(t, func(f *fixture) {
		err := errors.New(`Get "https://ann:` + strings.Repeat("x", maxErrorBytes) + `@idp/keys?key=s3cret": EOF`)
		everySecond(defaultAfter, func() { f.Report("join", "https://idp?key=s3cret", err) })
		if p := f.List()[0]; p.Subject != "https://idp" || p.Error != `Get "https://idp/keys": EOF` || f.LastError("join") != p.Error {
			t.Errorf("problem = %+v, last error = %q", p, f.LastError("join"))
		}
		f.wantLog(`WARN msg="cannot join" problem=join subject=https://idp for=15s failures=16 error="Get \"https://idp/keys\": EOF"`)
		f.Report("watch", "", err, "to", "s3://bucket?key=s3cret")
		f.wantLog(`WARN msg="watch fails" problem=watch to=s3://bucket error="Get \"https://idp/keys\": EOF"`)
	})
}
