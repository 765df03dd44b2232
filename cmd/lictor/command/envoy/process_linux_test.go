package envoy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lictor/internal/apiclient"
)

// fakeProgram makes a shell script the only program in PATH and returns its path.
func fakeProgram(t *testing.T, name, script string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte("#!/bin/sh\nPATH=/usr/bin:/bin\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(path))
	return path
}

func TestEnvoyReplacesProcess(t *testing.T) {
	if agent := os.Getenv("TEST_ENVOY_AGENT"); agent != "" {
		t.Fatal(run(t, NewConnectEnvoy, agent, "-sidecar-for web1 -token s3cret -- -l debug"))
	}
	agent, _ := fakeAgent(t, nil)
	fakeProgram(t, "envoy", `echo $$ "$@" $(readlink "$2"); cat "$2"; exit 7`)
	cmd := exec.Command(os.Args[0], "-test.run=^TestEnvoyReplacesProcess$")
	cmd.Env = append(os.Environ(), "TEST_ENVOY_AGENT="+agent)
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != 7 {
		t.Fatalf("got %v, want Envoy's exit code: %s", err, out)
	}
	invocation, config, _ := strings.Cut(string(out), "\n")
	want := fmt.Sprintf(`^%d --config-path /dev/fd/\d+ --disable-hot-restart -l debug /memfd:`, cmd.Process.Pid)
	if !regexp.MustCompile(want).MatchString(invocation) {
		t.Errorf("got %q, want %s", invocation, want)
	}
	fields{tokenPath: "s3cret"}.check(t, config)
}

// redirect runs redirect-traffic with a fake program that rejects the user "unknown", and returns the program's calls.
func redirect(t *testing.T, program, flags string) (string, error) {
	agent, _ := fakeAgent(t, object{"bind_port": "21001", "envoy_prometheus_bind_addr": "0.0.0.0:9102"})
	path := fakeProgram(t, program, `case "$*" in *unknown*) echo bad owner; exit 2; esac; echo "$@" >>"$0.log"`)
	_, err := run(t, NewRedirectTraffic, agent, flags)
	calls, _ := os.ReadFile(path + ".log") // missing if there were none
	return strings.ReplaceAll(string(calls), "-w 10 -t nat ", ""), err
}

func TestRedirectTraffic(t *testing.T) {
	got, err := redirect(t, "iptables", "-proxy-uid 5 -proxy-id web-proxy -exclude-uid 6 -exclude-outbound-cidr 10.0.0.0/8 -exclude-outbound-port 80:90 -consul-dns-port 8600")
	const want = `-N CONSUL_DNS_REDIRECT
-A CONSUL_PROXY_IN_REDIRECT -p tcp -j REDIRECT --to-port 21001
-A CONSUL_PROXY_INBOUND -p tcp --dport 9102 -j RETURN
-A CONSUL_PROXY_INBOUND -p tcp --dport 21500 -j RETURN
-A CONSUL_PROXY_INBOUND -p tcp --dport 21600 -j RETURN
-A CONSUL_PROXY_INBOUND -p tcp -j CONSUL_PROXY_IN_REDIRECT
-A CONSUL_PROXY_REDIRECT -p tcp -j REDIRECT --to-port 15002
-A CONSUL_PROXY_OUTPUT -m owner --uid-owner 5 -j RETURN
-A CONSUL_PROXY_OUTPUT -m owner --uid-owner 6 -j RETURN
-A CONSUL_PROXY_OUTPUT -d 127.0.0.1/32 -j RETURN
-A CONSUL_PROXY_OUTPUT -d 10.0.0.0/8 -j RETURN
-A CONSUL_PROXY_OUTPUT -p tcp --dport 80:90 -j RETURN
-A CONSUL_PROXY_OUTPUT -j CONSUL_PROXY_REDIRECT
-A CONSUL_DNS_REDIRECT -p udp -d 127.0.0.1 --dport 53 -j DNAT --to-destination 127.0.0.1:8600
-A OUTPUT -p udp -d 127.0.0.1 --dport 53 -j CONSUL_DNS_REDIRECT
-A CONSUL_DNS_REDIRECT -p tcp -d 127.0.0.1 --dport 53 -j DNAT --to-destination 127.0.0.1:8600
-A OUTPUT -p tcp -d 127.0.0.1 --dport 53 -j CONSUL_DNS_REDIRECT
-A OUTPUT -p tcp -j CONSUL_PROXY_OUTPUT
-A PREROUTING -p tcp -j CONSUL_PROXY_INBOUND
`
	if err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("got %v and\n%s", err, got)
	}
}

func TestRedirectTrafficClosesIPv6(t *testing.T) {
	got, err := redirect(t, "nsenter", "-proxy-uid 5 -proxy-id web-proxy -exclude-inbound-port 22 -netns /ns")
	for _, want := range []string{"-F CONSUL_PROXY_INBOUND", "-A CONSUL_PROXY_INBOUND -p tcp --dport 22 -j RETURN",
		"-A CONSUL_PROXY_INBOUND -p tcp --syn --dport 8080 -j REJECT"} {
		if err != nil || !strings.Contains(got, "--net=/ns -- ip6tables -w 10 "+want) {
			t.Errorf("want %s, got %v and\n%s", want, err, got)
		}
	}
}

// "ip6tables -F" keeps the chain, but deletes the rule that jumps to it.
func TestRedirectTrafficRestoresIPv6Jump(t *testing.T) {
	for checkExit, wantInserted := range []bool{false, true} {
		path := fakeProgram(t, "ip6tables", fmt.Sprintf(`[ "$3" = -C ] && exit %d; echo "$@" >>"$0.log"`, checkExit))
		err := (&redirection{servicePort: 8080}).closeIPv6("")
		calls, _ := os.ReadFile(path + ".log")
		if err != nil || strings.Contains(string(calls), "-I INPUT") != wantInserted {
			t.Errorf("the check for the jump exits with %d: got %v and\n%s", checkExit, err, calls)
		}
	}
}

func TestPermissiveModeComesFromDefaults(t *testing.T) {
	for _, c := range []struct {
		service, global string
		want            bool
	}{{"", "", false}, {"permissive", "", true}, {"", "permissive", true}, {"strict", "permissive", false}} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			modes := map[string]string{"/v1/config/service-defaults/web": c.service, "/v1/config/proxy-defaults/global": c.global}
			fmt.Fprint(w, encode(object{"MutualTLSMode": modes[r.URL.Path]}))
		}))
		t.Cleanup(agent.Close)
		cl, err := apiclient.New(apiclient.Config{Address: agent.URL})
		if err != nil {
			t.Fatal(err)
		}
		if got := (&service{Service: "web"}).isPermissive(t.Context(), cl); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestRedirectTrafficRevertsOnFailure(t *testing.T) {
	got, err := redirect(t, "nsenter", "-proxy-uid unknown -proxy-inbound-port 1 -netns /ns")
	count := func(operation string) int { return strings.Count(got, "--net=/ns -- iptables "+operation) }
	if err == nil || !strings.Contains(err.Error(), "bad owner") || count("-A") == 0 || count("-A") != count("-D") || count("-N") != count("-X") {
		t.Errorf("got %v and\n%s", err, got)
	}
}

func TestRedirectTrafficValidatesFirst(t *testing.T) {
	for _, flags := range []string{"-proxy-uid=", "-proxy-inbound-port 0", "-proxy-id web-proxy", "-exclude-inbound-port 1:x", "-proxy-outbound-port 70000",
		"-exclude-outbound-cidr ::/0", "-consul-dns-ip dns", "stray -netns /ns"} {
		if got, err := redirect(t, "iptables", "-proxy-uid 5 -proxy-inbound-port 1 "+flags); err == nil || got != "" {
			t.Errorf("%s: got %v and calls %q", flags, err, got)
		}
	}
}
