//go:build autojoin

package autojoin

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const accessKey, secret = "AKIDAUTOJOINTEST", "autojoin-test-secret"

// TestMain requires a new network namespace, so that no SDK can reach a cloud or an instance metadata service.
func TestMain(m *testing.M) {
	interfaces, err := net.Interfaces()
	if err != nil {
		log.Fatal(err)
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			log.Fatalf("%s is up, so this is not a new network namespace: run make autojoin-test", i.Name)
		}
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		log.Fatalf("enable loopback: %v: %s", err, out)
	}
	m.Run()
}

type agent struct {
	*testing.T
	address, logFile string
}

// startAgent runs the agent through a symbolic link and with an empty PATH, so it must find the helper beside the link's target.
func startAgent(t *testing.T, address string, flags ...string) agent {
	dir := t.TempDir()
	binary, err := filepath.Abs("../../../bin/lictor")
	must(t, err)
	must(t, os.Symlink(binary, dir+"/consul"))
	output, err := os.Create(dir + "/log")
	must(t, err)
	defer output.Close()
	cmd := exec.CommandContext(t.Context(), dir+"/consul", "agent", "-node="+strings.ReplaceAll(address, ".", "-"),
		"-bind="+address, "-client="+address, "-data-dir="+dir+"/data", "-log-level=trace", "-retry-interval=1s")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = []string{"PATH=", "HOME=" + dir, "AWS_EC2_METADATA_DISABLED=true"}
	cmd.Stdout, cmd.Stderr = output, output
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return agent{t, address, output.Name()}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (a agent) log() string {
	text, err := os.ReadFile(a.logFile)
	must(a.T, err)
	return string(text)
}

// get returns the response body, or "" if the agent is not listening.
func (a agent) get(path string) string {
	response, err := (&http.Client{Timeout: 30 * time.Second}).Get("http://" + a.address + ":8500" + path)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(a.T, err)
	return string(body)
}

func (a agent) members() string { return a.get("/v1/agent/members") }
func (a agent) self() string    { return a.get("/v1/agent/self") }

func (a agent) await(read func() string, want string) {
	a.Helper()
	for deadline := time.Now().Add(time.Minute); !strings.Contains(read(), want); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			a.Fatalf("timed out waiting for %q:\n%s", want, a.log())
		}
	}
}

func (a agent) checkNoCredentials(text string) {
	a.Helper()
	if strings.Contains(text, secret) || strings.Contains(text, accessKey) {
		a.Errorf("found a credential in:\n%s", text)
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

	client.await(client.log, "UnauthorizedOperation: denied: hidden")
	instances.Store(new(""))
	client.await(client.log, "matches the query")
	instances.Store(new("<item><instanceId>i-1</instanceId><privateIpAddress>127.0.1.1</privateIpAddress></item>"))
	client.await(client.members, "127-0-1-1")
	client.await(client.self, "secret_access_key=hidden")
	client.checkNoCredentials(client.log() + client.self())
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
	must(t, os.WriteFile(kubeconfig, fmt.Appendf(nil, `
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority-data: %q}}]
users: [{name: test, user: {token: %q}}]`, api.URL, ca, secret), 0o600))
	startAgent(t, "127.0.2.1", "-server", "-bootstrap-expect=1", "-serf-lan-port=9301")
	client := startAgent(t, "127.0.2.2", "-retry-join", fmt.Sprintf(`provider=k8s kubeconfig=%q namespace=infra label_selector="app=lictor"`, kubeconfig))

	client.await(client.members, "127-0-2-1")
	client.checkNoCredentials(client.log())
}

func TestInvalidQueries(t *testing.T) {
	t.Parallel()
	client := startAgent(t, "127.0.3.1", "-retry-join", "provider=missing", "-retry-join", "provider=missing password=unquoted "+secret)
	client.await(client.log, "unknown provider missing")
	client.await(client.log, "invalid query")
	client.checkNoCredentials(client.log())
}
