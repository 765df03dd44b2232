package auth

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"lictor/internal/auth/jwt"
)

// kubernetesConfig is the configuration of an auth method of type kubernetes.
type kubernetesConfig struct {
	Host              string // API server URL, or host[:port] for HTTPS
	CACert            string // certificates to trust, in PEM
	ServiceAccountJWT string // needs permission to create TokenReviews and read service accounts
}

// kubernetesFields are the selector fields of kubernetes methods.
type kubernetesFields struct {
	ServiceAccount ServiceAccount `bexpr:"serviceaccount"`
}

// A ServiceAccount identifies a Kubernetes workload.
type ServiceAccount struct {
	Namespace string `bexpr:"namespace"`
	Name      string `bexpr:"name"`
	UID       string `bexpr:"uid"`
}

// A kubernetesVerifier checks service account tokens with the TokenReview API.
type kubernetesVerifier struct {
	config kubernetesConfig
	api    string // base URL
	client *jwt.Client
}

// NewKubernetes returns the verifier of a kubernetes auth method.
func NewKubernetes(text []byte) (Verifier, error) {
	v := &kubernetesVerifier{}
	c := &v.config
	if err := DecodeConfig(text, c); err != nil {
		return nil, err
	}
	c.ServiceAccountJWT = strings.TrimSpace(c.ServiceAccountJWT)
	switch {
	case c.Host == "":
		return nil, errors.New("Config.Host is required")
	case c.CACert == "":
		return nil, errors.New("Config.CACert is required")
	case c.ServiceAccountJWT == "":
		return nil, errors.New("Config.ServiceAccountJWT is required")
	case strings.ContainsAny(c.ServiceAccountJWT, "\r\n"):
		return nil, errors.New("Config.ServiceAccountJWT is not a valid JWT: it has more than one line")
	case strings.Count(c.ServiceAccountJWT, ".") != 2:
		return nil, errors.New("Config.ServiceAccountJWT is not a valid JWT: it must have three parts")
	}
	v.api = strings.TrimSuffix(c.Host, "/")
	if !strings.Contains(c.Host, "/") {
		v.api = "https://" + c.Host
	}
	if !jwt.IsHTTPURL(v.api) {
		return nil, fmt.Errorf("host must be a URL or a host:port pair: %q", c.Host)
	}
	var err error
	if v.client, err = jwt.NewClient(c.CACert); err != nil {
		return nil, fmt.Errorf("error parsing kubernetes ca cert: %w", err)
	}
	return v, nil
}

// Variables implements the Verifier interface.
func (v *kubernetesVerifier) Variables() []string {
	return []string{"serviceaccount.namespace", "serviceaccount.name", "serviceaccount.uid"}
}

// serviceNameAnnotation overrides the name of a service account.
const serviceNameAnnotation = "consul.hashicorp.com/service-name"

// A tokenReview is the request and response body of the TokenReview API.
type tokenReview struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Spec       struct {
		Token string `json:"token"`
	} `json:"spec"`
	Status struct {
		Authenticated bool   `json:"authenticated"`
		Error         string `json:"error"`
		User          struct {
			Username string `json:"username"`
			UID      string `json:"uid"`
		} `json:"user"`
	} `json:"status"`
}

// Verify implements the Verifier interface.
func (v *kubernetesVerifier) Verify(ctx context.Context, bearer string) (*Identity, error) {
	if len(bearer) > jwt.MaxToken {
		return nil, fmt.Errorf("the token is longer than %d bytes", jwt.MaxToken)
	}
	review := tokenReview{APIVersion: "authentication.k8s.io/v1", Kind: "TokenReview"}
	review.Spec.Token = strings.TrimSpace(bearer)
	if err := v.request(ctx, http.MethodPost, "/apis/authentication.k8s.io/v1/tokenreviews", &review, &review); err != nil {
		return nil, err
	}
	switch {
	case review.Status.Error != "":
		return nil, fmt.Errorf("lookup failed: %s", review.Status.Error)
	case !review.Status.Authenticated:
		return nil, errors.New("lookup failed: service account jwt not valid")
	}
	parts := strings.Split(review.Status.User.Username, ":")
	if len(parts) != 4 || parts[0] != "system" || parts[1] != "serviceaccount" {
		return nil, errors.New("lookup failed: unexpected username format")
	}
	account := ServiceAccount{Namespace: parts[2], Name: parts[3], UID: review.Status.User.UID}
	var stored struct {
		Metadata struct {
			Annotations map[string]string `json:"annotations"`
		} `json:"metadata"`
	}
	path := "/api/v1/namespaces/" + url.PathEscape(account.Namespace) + "/serviceaccounts/" + url.PathEscape(account.Name)
	if err := v.request(ctx, http.MethodGet, path, nil, &stored); err != nil {
		return nil, fmt.Errorf("annotation lookup failed: %w", err)
	}
	if name := stored.Metadata.Annotations[serviceNameAnnotation]; name != "" {
		account.Name = name
	}
	return account.Identity(), nil
}

// Identity returns the identity of a verified service account.
func (account ServiceAccount) Identity() *Identity {
	return &Identity{Matches: matcher(kubernetesFields{account}), Values: map[string]string{
		"serviceaccount.namespace": account.Namespace, "serviceaccount.name": account.Name, "serviceaccount.uid": account.UID}}
}

// request calls the Kubernetes API.
func (v *kubernetesVerifier) request(ctx context.Context, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, v.api+path, &body)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+v.config.ServiceAccountJWT)
	r.Header.Set("Content-Type", "application/json")
	return v.client.Do(r, out)
}
