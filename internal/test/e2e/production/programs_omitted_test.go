//go:build e2e && linux

package production

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// TestProgramsOnIncompleteClient runs programs against a client agent without an acl block, whose servers deny by default.
func TestProgramsOnIncompleteClient(t *testing.T) {
	t.Run("without-acl-block", func(t *testing.T) { // a run of one program of TestPrograms then boots no second site
		requirePrograms(t)
		s, server := startSiteWithoutClientACLs(t)
		s.runPrograms(t, server, map[string]func(*programHost){
			"nomad": testNomadWithoutIdentity, "vault": testVault, "patroni": testPatroni, "spring": testSpringWithHeartbeats,
		})
	})
}

// startSiteWithoutClientACLs builds the plain cluster, and enables ACLs on its servers only. The client agent gets the HTTPS port
// that the programs' documented settings expect. It also returns a server's API, with the management token.
func startSiteWithoutClientACLs(t *testing.T) (*site, *proccluster.API) {
	s := startPlainSite(t)
	s.token = "5f6b3f0e-8d0c-4a57-9c55-1f0f4f1d2a31"
	for _, addr := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
		s.hosts[addr].run(t, fmt.Sprintf(`cat >/etc/lictor.d/acl.hcl <<END
acl {
  enabled        = true
  default_policy = "deny"
  tokens {
    initial_management = %[1]q
    agent              = %[1]q
  }
}
END
systemctl restart lictor`, s.token))
	}
	client := s.hosts[clientAddr]
	client.run(t, fmt.Sprintf(`cd /etc/lictor.d
lictor tls ca create && lictor tls cert create -client -additional-ipaddress=%[1]s && chmod 644 *.pem
cat >https.hcl <<END
client_addr = "127.0.0.1 %[1]s"
ports { https = 8501 }
tls {
  https {
    cert_file = "/etc/lictor.d/dc1-client-consul-0.pem"
    key_file  = "/etc/lictor.d/dc1-client-consul-0-key.pem"
  }
}
END
systemctl restart lictor
mkdir -p /run/lictor && cp consul-agent-ca.pem /run/lictor/ca.pem`, clientAddr))
	s.caFile = client.path("/run/lictor/ca.pem")

	server := proccluster.NewAPI("http://10.0.0.1:8500", nil).WithToken(s.token)
	anonymous := proccluster.NewAPI("http://"+clientAddr+":8500", nil)
	proccluster.Eventually(t, "the client agent is closed", func() error {
		if err := s.api(t, clientAddr).Call("GET", "/v1/catalog/node/"+hostName(clientAddr), nil, nil); err != nil {
			return err
		}
		if r, _ := anonymous.Do(t.Context(), "PUT", "/v1/agent/maintenance?enable=false", ""); r.Status != http.StatusForbidden {
			return fmt.Errorf("a request without a token got %d", r.Status)
		}
		return nil
	})
	return s, server
}

// testSpringWithHeartbeats replaces the HTTP check by heartbeats.
func testSpringWithHeartbeats(h *programHost) {
	h.write("config/application.properties", "spring.cloud.consul.discovery.heartbeat.enabled=true\n")
	proccluster.Must(h, h.agent.Call("PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 8080}`, nil)) // as in the walkthrough
	testSpring(h)

	var checks map[string]struct{ ServiceName, Type string }
	proccluster.Must(h, h.agent.Call("GET", "/v1/agent/checks", nil, &checks))
	heartbeats := 0
	for _, check := range checks {
		if check.ServiceName == "web" && check.Type == "ttl" {
			heartbeats++
		}
	}
	if heartbeats != 2 {
		h.Errorf("the checks are %v, want a TTL check for each version of Spring", checks)
	}
}

// testNomadWithoutIdentity registers a job with Nomad's own token. Workload identity logs in, which such an agent has never offered.
func testNomadWithoutIdentity(h *programHost) {
	settings := regexp.MustCompile(`(?m)^.*_identity .*\n`).ReplaceAllString(h.settings("nomad.hcl"), "")
	nomad := h.start("nomad", "nomad", "agent", "-config="+h.write("nomad.hcl", fmt.Sprintf(nomadAgent, h.dir+"/data", clientAddr)+settings))
	run := awaitNomad(h, nomad)
	runJob := func(name string, port int) {
		h.Helper()
		job := regexp.MustCompile(`(?m)^ *consul {}\n|{{.*}}`).ReplaceAllString(fmt.Sprintf(nomadJob, name, port), " ")
		run("job", "run", "-detach", h.write(name+".nomad.hcl", job))
		h.awaitPassing(name, "job", `_nomad-task-\S+`)
	}
	runJob("early", 7001)
	h.leaderChange()
	runJob("late", 7002)
	run("job", "stop", "-detach", "-purge", "early")
	h.eventually("the stopped job's service is deregistered", func() error { return hasBody(h.agent, "/v1/catalog/service/early", "[]") })
}
