//go:build e2e && linux

package kubernetes

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

const (
	apiPort = "6443"
	apiURL  = "https://" + hostIP + ":" + apiPort
)

type object = map[string]any

// apiClient calls the Kubernetes API as an administrator.
type apiClient struct {
	http  *http.Client
	token string
}

// statusError is an error response of the API server.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.code, e.body) }

func hasStatus(err error, code int) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && status.code == code
}

func newAPIClient(caFile, token string) (*apiClient, error) {
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	return &apiClient{http: &http.Client{Transport: transport, Timeout: time.Minute}, token: token}, nil
}

func (c *apiClient) get(path string, out any) error   { return c.do(http.MethodGet, path, nil, out) }
func (c *apiClient) create(path string, in any) error { return c.do(http.MethodPost, path, in, nil) }
func (c *apiClient) delete(path string, in any) error { return c.do(http.MethodDelete, path, in, nil) }

// patch sends a strategic merge patch.
func (c *apiClient) patch(path string, in any) error { return c.do(http.MethodPatch, path, in, nil) }

func (c *apiClient) do(method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, apiURL+path, &body)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode >= 300:
		return fmt.Errorf("%s %s: %w", method, path, &statusError{response.StatusCode, string(text)})
	case out == nil:
		return nil
	}
	return json.Unmarshal(text, out)
}

func list[T any](c *apiClient, path string) ([]T, error) {
	var page struct{ Items []T }
	err := c.get(path, &page)
	return page.Items, err
}

// corePath returns the path of a namespaced resource of the core API group, such as "pods/web".
func corePath(namespace, resource string) string {
	return "/api/v1/namespaces/" + namespace + "/" + resource
}
