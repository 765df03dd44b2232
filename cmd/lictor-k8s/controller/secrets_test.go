package controller

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// fakeAPI stores objects by their path within the namespace. A patch replaces the object.
type fakeAPI struct {
	objects map[string][]byte
	writes  int
}

func (f *fakeAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	_, path, _ := strings.Cut(r.URL.Path, "/namespaces/test/")
	if r.Method == http.MethodGet {
		if f.objects[path] == nil {
			w.WriteHeader(http.StatusNotFound)
		}
		w.Write(f.objects[path])
		return w.Result(), nil
	}
	body, _ := io.ReadAll(r.Body)
	var object corev1.Secret
	err := json.Unmarshal(body, &object)
	if r.Method == http.MethodPost {
		path += "/" + object.Name
	}
	f.objects[path] = body
	f.writes++
	return w.Result(), err
}

func (f *fakeAPI) secret(t *testing.T, name string) secretData {
	t.Helper()
	var secret corev1.Secret
	if err := json.Unmarshal(f.objects["secrets/"+name], &secret); err != nil {
		t.Fatalf("Secret %s: %v", name, err)
	}
	return secret.Data
}

func newTestController() (*controller, *fakeAPI) {
	api := &fakeAPI{objects: map[string][]byte{"persistentvolumeclaims/data-lictor-0": []byte("{}")}}
	cfg := config{
		Credentials:  "credentials",
		Certificates: []certificate{{Secret: "tls", DNSNames: []string{"server.dc1.consul"}}},
		Policies:     map[string]json.RawMessage{"server": nil, "dns": nil},
	}
	return &controller{config: cfg, kube: &kube{http: &http.Client{Transport: api}, namespace: "test"}, log: slog.New(slog.DiscardHandler)}, api
}

// ensure checks that the error contains wantError, or that there is none if it is empty.
func ensure(t *testing.T, c *controller, now time.Time, wantError string) {
	t.Helper()
	var set statefulSet
	set.Metadata.Name, set.Spec.Replicas = "lictor", 3
	err := c.ensureSecrets(t.Context(), &pass{set: &set}, now)
	if (err == nil) != (wantError == "") || (err != nil && !strings.Contains(err.Error(), wantError)) {
		t.Fatalf("got error %v, want %q", err, wantError)
	}
}

func TestSecretsAreGeneratedOnce(t *testing.T) {
	c, api := newTestController()
	ensure(t, c, time.Now(), "")
	api.writes = 0
	ensure(t, c, time.Now(), "")
	if api.writes != 0 {
		t.Errorf("the second pass made %d writes", api.writes)
	}
	delete(api.objects, "secrets/credentials")
	ensure(t, c, time.Now(), "the servers' volumes depend on it")
	delete(api.objects, "persistentvolumeclaims/data-lictor-0")
	ensure(t, c, time.Now(), "")
}

// publishedConfig returns the content of the Secret that the agents of a role mount.
func publishedConfig(t *testing.T, role string, credentials secretData) string {
	data := secretData{}
	if err := (consumer{Name: role, Workload: "agents"}).fill(data, credentials, false); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s", data)
}

func TestClientsGetNoServerSecrets(t *testing.T) {
	c, api := newTestController()
	c.Policies["client"] = nil
	ensure(t, c, time.Now(), "")
	data := api.secret(t, "credentials")
	config := publishedConfig(t, "client", data)
	for key, want := range map[string]bool{gossipKey: true, "client-token": true, "server-token": false, managementKey: false, recoveryKey: false} {
		if strings.Contains(config, string(data[key])) != want {
			t.Errorf("the clients' Secret contains %s: got %t", key, !want)
		}
	}
}

func TestExistingSecret(t *testing.T) {
	c, api := newTestController()
	c.ExistingSecret = "mine"
	ensure(t, c, time.Now(), "secrets/mine: not found")
	mine := corev1.Secret{Data: secretData{gossipKey: []byte("key\n"), managementKey: []byte(`a"${b}`)}}
	api.objects["secrets/mine"], _ = json.Marshal(mine)
	ensure(t, c, time.Now(), "no key recovery-token")
	mine.Data[recoveryKey] = []byte("recovery")
	api.objects["secrets/mine"], _ = json.Marshal(mine)
	ensure(t, c, time.Now(), "")
	config := publishedConfig(t, "server", api.secret(t, "credentials"))
	if !strings.Contains(config, `"encrypt":"key"`) || !strings.Contains(config, `"initial_management":"a\"${b}"`) {
		t.Errorf("the servers' Secret has %s", config)
	}
}

func TestForeignSecretIsNotOverwritten(t *testing.T) {
	c, api := newTestController()
	api.objects["secrets/tls"] = []byte("{}")
	ensure(t, c, time.Now(), "refusing to change Secret tls")
}

// Pods see a renewed Secret at different times, so consecutive versions must trust each other.
func TestCertificatesAreRenewed(t *testing.T) {
	c, api := newTestController()
	now := time.Now()
	ensure(t, c, now, "")
	for range 12 * 12 {
		previous := api.secret(t, "tls")
		now = now.AddDate(0, 1, 0)
		ensure(t, c, now, "")
		current := api.secret(t, "tls")
		for _, pair := range [][2]secretData{{previous, current}, {current, previous}} {
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(pair[0][caCertKey])
			cert, _, err := parsePair(pair[1][corev1.TLSCertKey], pair[1][corev1.TLSPrivateKeyKey])
			if err == nil {
				_, err = cert.Verify(x509.VerifyOptions{Roots: roots, DNSName: "server.dc1.consul", CurrentTime: now})
			}
			if err != nil {
				t.Fatalf("at %s: %v", now, err)
			}
		}
	}
}
