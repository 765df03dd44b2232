package controller

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

const (
	namespaceFile    = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
	maxResponseBytes = 8 << 20
)

var errNotFound = errors.New("not found")

// kube sends JSON requests to the Kubernetes API, within one namespace. Typed clients would link every API group into the binary.
type kube struct {
	http      *http.Client
	host      string
	namespace string
}

func inCluster() (*kube, error) {
	cfg, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	namespace, err := os.ReadFile(namespaceFile)
	if err != nil {
		return nil, err
	}
	client, err := rest.HTTPClientFor(cfg)
	return &kube{http: client, host: cfg.Host, namespace: strings.TrimSpace(string(namespace))}, err
}

// call sends a request for a path such as "secrets/NAME". Both in and out may be nil. For a 404, the error wraps errNotFound.
func (k *kube) call(ctx context.Context, method, path string, in, out any) error {
	group := "/api/v1"
	if strings.HasPrefix(path, "statefulsets/") || strings.HasPrefix(path, "daemonsets/") {
		group = "/apis/apps/v1"
	} else if strings.HasPrefix(path, "poddisruptionbudgets/") {
		group = "/apis/policy/v1"
	}
	var body []byte
	if in != nil {
		var err error
		body, err = json.Marshal(in)
		if err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, k.host+group+"/namespaces/"+k.namespace+"/"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	res, err := k.http.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	decoder := json.NewDecoder(io.LimitReader(res.Body, maxResponseBytes))
	switch {
	case res.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s: %w", path, errNotFound)
	case res.StatusCode >= http.StatusMultipleChoices:
		var status metav1.Status
		_ = decoder.Decode(&status) // The message is optional.
		return fmt.Errorf("%s %s: %s: %s", method, path, res.Status, status.Message)
	case out == nil:
		return nil
	}
	return decoder.Decode(out)
}

func (k *kube) get(ctx context.Context, path string, out any) error {
	return k.call(ctx, http.MethodGet, path, nil, out)
}
