package proccluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
)

// An API is a small HTTP client for an agent, or for any other program with a JSON API.
type API struct {
	URL    string      // scheme, host and port
	Token  string      // sent as X-Consul-Token, unless empty
	Header http.Header // sent with every request
	HTTP   *http.Client
}

// NewAPI returns a client that uses no proxy and limits each request to Timeout. tlsConfig may be nil.
func NewAPI(url string, tlsConfig *tls.Config) *API {
	transport := &http.Transport{TLSClientConfig: tlsConfig, MaxIdleConnsPerHost: 32}
	return &API{URL: url, HTTP: &http.Client{Timeout: Timeout, Transport: transport}}
}

// WithToken returns a client that sends another token over the same connections.
func (c *API) WithToken(token string) *API {
	other := *c
	other.Token = token
	return &other
}

// A Response is a complete HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// A StatusError is a response with a status other than 2xx.
type StatusError struct {
	Request string // method and URL
	Response
}

// Error returns the request, the status and the body.
func (e *StatusError) Error() string {
	return fmt.Sprintf("%s: status %d: %s", e.Request, e.Status, e.Body)
}

// Do sends a request for a path such as "/v1/kv/a". A status other than 2xx is returned with a *StatusError. After any other error
// the status is 0.
func (c *API) Do(ctx context.Context, method, path, body string) (Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.URL+path, bytes.NewBufferString(body))
	if err != nil {
		return Response{}, err
	}
	maps.Copy(req.Header, c.Header)
	if c.Token != "" {
		req.Header.Set("X-Consul-Token", c.Token)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return Response{}, fmt.Errorf("%s %s: %w", method, req.URL, err)
	}
	r := Response{resp.StatusCode, resp.Header, string(data)}
	if r.Status/100 != 2 {
		return r, &StatusError{method + " " + req.URL.String(), r}
	}
	return r, nil
}

// Call is Do with JSON. It sends a string or []byte as it is, and encodes any other body but nil. It stores the response in a
// *string or *[]byte as it is, and decodes it into any other result but nil.
func (c *API) Call(method, path string, body, result any) error {
	var content string
	switch body := body.(type) {
	case nil:
	case string:
		content = body
	case []byte:
		content = string(body)
	default:
		data, err := json.Marshal(body)
		if err != nil {
			return err
		}
		content = string(data)
	}
	r, err := c.Do(context.Background(), method, path, content)
	if err != nil || r.Status == http.StatusNoContent {
		return err
	}
	switch result := result.(type) {
	case nil:
	case *string:
		*result = r.Body
	case *[]byte:
		*result = []byte(r.Body)
	default:
		if err := json.Unmarshal([]byte(r.Body), result); err != nil {
			return fmt.Errorf("%s %s: %w", method, path, err)
		}
	}
	return nil
}

// Put writes a KV key.
func (c *API) Put(key, value string) error { return c.Call("PUT", "/v1/kv/"+key, value, nil) }

// Get reads a KV key. A missing key is a *StatusError with status 404.
func (c *API) Get(key string) (value string, err error) {
	err = c.Call("GET", "/v1/kv/"+key+"?raw", nil, &value)
	return value, err
}

// Body returns the response body of a GET request. It is a ready.Getter.
func (c *API) Body(path string) (string, error) {
	r, err := c.Do(context.Background(), http.MethodGet, path, "")
	return r.Body, err
}
