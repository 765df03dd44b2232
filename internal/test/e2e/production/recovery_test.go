//go:build e2e && linux

package production

import (
	"fmt"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// TestRecovery follows the procedures for an enrolled cluster that the manual gives as prose.
func TestRecovery(t *testing.T) {
	s := startSite(t)
	t.Run("HostTokens", s.replaceHostTokens)
	t.Run("ManagementToken", s.replaceLostManagementToken)
	t.Run("Quorum", s.recoverQuorum)
}

// replaceHostTokens follows the token table of rotation.md, for a client agent and for a server.
func (s *site) replaceHostTokens(t *testing.T) {
	agents := s.agents(t)
	for _, h := range []struct{ addr, role string }{{clientAddr, "client"}, {"10.0.0.3", "server"}} {
		s.awaitSpareServer(t)
		s.admin(t, "lictor leave -http-addr=https://"+h.addr+":8501")
		s.hosts[h.addr].run(t, "systemctl disable --now lictor")
		s.admin(t, "lictor cluster remove "+hostName(h.addr))
		s.admin(t, "lictor cluster remove -free "+hostName(h.addr))
		s.join(t, h.addr, h.role, serversName)
	}
	s.checkAgents(t, agents...)
}

// replaceLostManagementToken follows security.md.
func (s *site) replaceLostManagementToken(t *testing.T) {
	lost := s.admin(t, "lictor acl token read -self -format=json | jq -r .AccessorID")
	token := s.leader(t).run(t, `lictor acl bootstrap 2>&1 | grep -oP 'reset index: \K\d+' >/var/lib/lictor/acl-bootstrap-reset
		lictor acl bootstrap -format=json | jq -er .SecretID`)
	s.admin(t, "export CONSUL_HTTP_TOKEN="+token)
	s.readCredentials(t)
	s.await(t, "lictor acl token delete -accessor-id="+lost)
}

// recoverQuorum follows runbook.md. The survivor is not the server that created the cluster.
func (s *site) recoverQuorum(t *testing.T) {
	s.awaitSpareServer(t)
	survivor, lost, added := s.hosts["10.0.0.2"], []string{"10.0.0.1", "10.0.0.3"}, []string{"10.0.0.4", "10.0.0.5"}
	for _, addr := range lost {
		s.hosts[addr].agent().Kill()
	}
	s.setDNS(t, append([]string{survivor.addr}, added...)...)
	survivor.run(t, "systemctl stop lictor")
	s.hosts[clientAddr].run(t, "CONSUL_HTTP_TOKEN=$(lictor cluster recovery-token) lictor info")
	survivor.run(t, `echo recover | setpriv --reuid lictor --regid lictor --clear-groups \
		lictor operator raft recover -data-dir=/var/lib/lictor -server="$(cat /var/lib/lictor/node-id)=10.0.0.2:8300"
		systemctl start lictor`)
	s.await(t, "lictor operator raft list-peers | grep -w leader")

	s.addHosts(t, added...)
	for i, addr := range added {
		s.install(t, addr)
		s.join(t, addr, "server", serversName)
		s.await(t, "lictor cluster remove "+hostName(lost[i])) // refused until gossip has detected the failure
	}
	s.awaitSpareServer(t)
	s.checkAgents(t, append(added, survivor.addr, clientAddr)...)
}

func (s *site) awaitSpareServer(t *testing.T) {
	t.Helper()
	s.await(t, "lictor operator autopilot state -format=json | jq -en 'input | .Healthy and .FailureTolerance > 0'")
}

// await repeats a command in the administrator's shell until it succeeds.
func (s *site) await(t *testing.T, command string) {
	t.Helper()
	proccluster.Eventually(t, command, func() error {
		if output, ok := s.shell.Run(t, command); !ok {
			return fmt.Errorf("it failed: %s", output)
		}
		return nil
	})
}
