package main

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

var noRedirect = &http.Client{
	Transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true, ExpectContinueTimeout: 2 * time.Second},
	Timeout:   60 * time.Second,
	CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	},
}

func (r *run) prepareHTTP(s *Step) func() *result {
	a := r.agent(s)
	fail := func(err error) func() *result { return func() *result { return &result{err: err} } }
	method, path, ok := strings.Cut(r.expand(s.Req), " ")
	if !ok {
		return fail(fmt.Errorf("req is not METHOD PATH"))
	}
	var body []byte
	switch {
	case len(s.JSON) > 0:
		v, err := decodeJSON(s.JSON)
		if err != nil {
			return fail(err)
		}
		body = []byte(encodeJSON(r.expandAny(v)))
	case s.Body != "":
		body = []byte(r.expand(s.Body))
	case s.BodyB64 != "":
		b, err := base64.StdEncoding.DecodeString(s.BodyB64)
		if err != nil {
			return fail(err)
		}
		body = b
	case s.Repeat != nil:
		body = []byte(r.expand(s.Repeat.Before) + strings.Repeat(s.Repeat.Text, s.Repeat.Count) + s.Repeat.After)
	case s.BodyVar != "":
		body = []byte(r.vars[s.BodyVar])
	}
	tok := r.sc.Token
	if s.Token != "" {
		tok = r.expand(s.Token)
	}
	headers := map[string]string{}
	for k, v := range s.Headers {
		headers[k] = r.expand(v)
	}
	return func() *result {
		var rd io.Reader
		if body != nil {
			rd = bytes.NewReader(body)
		}
		req, err := http.NewRequest(method, "http://"+a.httpAddr()+"/", rd)
		if err != nil {
			return &result{err: err}
		}
		p, q, _ := strings.Cut(path, "?")
		req.URL = &url.URL{Scheme: "http", Host: a.httpAddr(), Opaque: p, RawQuery: q}
		if len(body) > 256<<10 {
			// A body that is refused for its size is then not half sent.
			req.Header.Set("Expect", "100-continue")
		}
		if tok != "" && tok != "-" {
			req.Header.Set("X-Consul-Token", tok)
		}
		for k, v := range headers {
			if strings.EqualFold(k, "Host") {
				req.Host = v
				continue
			}
			req.Header.Set(k, v)
		}
		begin := time.Now()
		res, err := noRedirect.Do(req)
		if err != nil {
			return &result{err: err}
		}
		defer res.Body.Close()
		raw, err := io.ReadAll(res.Body)
		if err != nil {
			return &result{err: err}
		}
		out := &result{kind: "http", status: res.StatusCode, raw: raw, elapsed: time.Since(begin),
			header: map[string]string{}, headers: map[string]string{}}
		for k, v := range res.Header {
			out.header[strings.ToLower(k)] = strings.Join(v, ", ")
			switch k {
			case "Date", "Content-Length", "Vary", "Connection", "X-Content-Type-Options", "Transfer-Encoding":
			case "X-Lictor-Error-Reason", "X-Lictor-Error-Subject": // on every error response
			default:
				out.headers[k] = strings.Join(v, ", ")
			}
		}
		ct := res.Header.Get("Content-Type")
		if strings.HasPrefix(ct, "application/json") || len(raw) > 0 && (raw[0] == '{' || raw[0] == '[') {
			if v, err := decodeJSON(raw); err == nil {
				out.json, out.isJSON = v, true
			}
		}
		return out
	}
}
