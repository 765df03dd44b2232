//go:build e2e

package autojoin

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const accessKey, secret = "AKIDAUTOJOINTEST", "autojoin-test-secret"

// TestMain requires a new network namespace, so that no SDK can reach a cloud or an instance metadata service.
func TestMain(m *testing.M) {
	if err := proccluster.EnableLoopback(); err != nil {
		log.Fatalf("%v: run make e2e SUITE=autojoin", err)
	}
	m.Run()
}

type agent struct {
	*proccluster.Agent
	t *testing.T
}

// startAgent runs the agent through a symbolic link and with an empty PATH, so it must find the helper beside the link's target.
func startAgent(t *testing.T, address string, flags ...string) agent {
	a := proccluster.NewAgent(t, strings.ReplaceAll(address, ".", "-"))
	link := filepath.Join(a.WorkDir, "consul")
	proccluster.Must(t, os.Symlink(a.Path, link))
	a.Path, a.URL, a.Settings = link, "http://"+address+":8500", nil
	a.Flags = append([]string{"-node=" + a.Name, "-bind=" + address, "-client=" + address, "-data-dir=" + a.WorkDir + "/data",
		"-log-level=trace", "-retry-interval=1s"}, flags...)
	a.Env = []string{"PATH=", "HOME=" + a.WorkDir, "AWS_EC2_METADATA_DISABLED=true"}
	proccluster.Must(t, a.Start())
	return agent{a, t}
}

// get returns the response body, or "" if the agent is not listening.
func (a agent) get(path string) string {
	response, _ := a.Do(a.t.Context(), "GET", path, "")
	return response.Body
}

func (a agent) members() string { return a.get("/v1/agent/members") }
func (a agent) self() string    { return a.get("/v1/agent/self") }

func (a agent) await(read func() string, want string) {
	a.t.Helper()
	proccluster.Must(a.t, a.Await(proccluster.Timeout, proccluster.Contains(read, want)))
}

func (a agent) checkNoCredentials(text string) {
	a.t.Helper()
	if strings.Contains(text, secret) || strings.Contains(text, accessKey) {
		a.t.Errorf("found a credential in:\n%s", text)
	}
}

// EC2 first denies the request, then lists no instance, then lists the server.
func TestAWS(t *testing.T) {
	t.Parallel()
	var instances atomic.Pointer[string]
	ec2 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signature := r.Header.Get("Authorization")
		if r.FormValue("Action") != "DescribeInstances" || r.FormValue("Filter.1.Name") != "tag:role" || r.FormValue("Filter.1.Value.1") != "my server" ||
			!strings.Contains(signature, "Credential="+accessKey) || !strings.Contains(signature, "/eu-west-1/ec2/") {
			t.Errorf("unexpected request %v with signature %q", r.Form, signature)
		}
		if instances.Load() == nil {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<Response><Errors><Error><Code>UnauthorizedOperation</Code><Message>denied:\n%s</Message></Error></Errors></Response>", accessKey)
			return
		}
		fmt.Fprintf(w, `<DescribeInstancesResponse><reservationSet><item><reservationId>r-1</reservationId>
			<instancesSet>%s</instancesSet></item></reservationSet></DescribeInstancesResponse>`, *instances.Load())
	}))
	t.Cleanup(ec2.Close)
	startAgent(t, "127.0.1.1", "-server", "-bootstrap-expect=1")
	client := startAgent(t, "127.0.1.2", "-retry-join", fmt.Sprintf(
		`provider=aws region=eu-west-1 endpoint=%s access_key_id=%s secret_access_key=%s tag_key=role tag_value="my server"`, ec2.URL, accessKey, secret))

	client.await(client.Log, "UnauthorizedOperation: denied: hidden")
	instances.Store(new(""))
	client.await(client.Log, "matches the query")
	instances.Store(new("<item><instanceId>i-1</instanceId><privateIpAddress>127.0.1.1</privateIpAddress></item>"))
	client.await(client.members, "127-0-1-1")
	client.await(client.self, "secret_access_key=hidden")
	client.checkNoCredentials(client.Log() + client.self())
}

// The server's pod names its gossip port in an annotation.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/namespaces/infra/pods" || r.FormValue("labelSelector") != "app=lictor" || r.Header.Get("Authorization") != "Bearer "+secret {
			t.Errorf("unexpected request %s with header %v", r.URL, r.Header)
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"kind": "PodList", "apiVersion": "v1", "items": [{
			"metadata": {"name": "server-0", "annotations": {"consul.hashicorp.com/auto-join-port": "serflan"}},
			"spec": {"containers": [{"ports": [{"name": "serflan", "containerPort": 9301}]}]},
			"status": {"phase": "Running", "podIP": "127.0.2.1"}}]}`)
	}))
	t.Cleanup(api.Close)
	ca := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw}))
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	proccluster.Must(t, os.WriteFile(kubeconfig, fmt.Appendf(nil, `
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority-data: %q}}]
users: [{name: test, user: {token: %q}}]`, api.URL, ca, secret), 0o600))
	startAgent(t, "127.0.2.1", "-server", "-bootstrap-expect=1", "-serf-lan-port=9301")
	client := startAgent(t, "127.0.2.2", "-retry-join", fmt.Sprintf(`provider=k8s kubeconfig=%q namespace=infra label_selector="app=lictor"`, kubeconfig))

	client.await(client.members, "127-0-2-1")
	client.checkNoCredentials(client.Log())
}

func TestInvalidQueries(t *testing.T) {
	t.Parallel()
	client := startAgent(t, "127.0.3.1", "-retry-join", "provider=missing", "-retry-join", "provider=missing password=unquoted "+secret)
	client.await(client.Log, "unknown provider missing")
	client.await(client.Log, "invalid query")
	client.checkNoCredentials(client.Log())
}
