//go:build e2e

package upgrade

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	upgradeStatus   = "/v1/operator/upgrade"
	finalizeUpgrade = "POST /v1/operator/upgrade/finalize"
	finalized       = `"Finalized":true,"OldestRelease":"0.7.0"`
)

// finalize retries because gossip takes a moment to spread a restarted server's tags.
func (a *agent) finalize() {
	a.t.Helper()
	proccluster.Eventually(a.t, "the upgrade is finalized", func() error { _, err := a.try(rootToken, finalizeUpgrade, ""); return err })
	a.waitFor(upgradeStatus, finalized)
}

// expectFinalizeToFail checks that an old server blocks the finalization. It retries other errors, such as that of an election.
func (a *agent) expectFinalizeToFail() {
	a.t.Helper()
	const want = "upgrade or remove it first"
	proccluster.Eventually(a.t, "finalization is refused", func() error {
		r, err := a.try(rootToken, finalizeUpgrade, "")
		if err == nil {
			a.t.Fatalf("the upgrade was finalized with an old server: %s", r.Body)
		}
		if strings.Contains(r.Body, want) {
			return nil
		}
		return fmt.Errorf("want %q: %w", want, err)
	})
}

// expectSessionCheck registers a check as consul-esm does, and checks whether its session name was stored.
func (a *agent) expectSessionCheck(stored bool) {
	a.t.Helper()
	a.must("PUT /v1/catalog/register", `{"Node": "esm", "Address": "192.0.2.5", "Check": {"Name": "esm", "Type": "session", "Definition": {"SessionName": "esm"}}}`)
	if body := a.must("GET /v1/health/node/esm", ""); strings.Contains(body, "SessionName") != stored {
		a.t.Fatalf("%s: want the session name stored: %t, got %s", a.Name, stored, body)
	}
}

// The new binary binds API gateway routes and tries to move the CA by itself. The first release must still open the data.
func TestRollbackTo010(t *testing.T) {
	t.Parallel()
	dir, authority := t.TempDir(), newAuthority(t)
	primary := newAgent(t, dir, "primary", authority.config("server", "dc1"), object{"server": true, "bootstrap": true})
	secondary := newSecondary(dir, authority, primary)
	servers := []*agent{primary, secondary}
	for _, s := range servers {
		s.start(binaryOf("0.1.0"))
		s.waitReady()
	}
	load.write(primary)
	primary.must("PUT /v1/config", `{"Kind": "api-gateway", "Name": "gateway", "Listeners": [{"Name": "tcp", "Port": 89, "Protocol": "tcp"}]}`)
	primary.must("PUT /v1/config", `{"Kind": "tcp-route", "Name": "route", "Parents": [{"Kind": "api-gateway", "Name": "gateway"}], "Services": [{"Name": "db"}]}`)
	secondary.waitFor("/v1/config/tcp-route", `"route"`)
	own := secondary.trustDomain()

	for _, s := range servers {
		s.restart(proccluster.Binary())
	}
	proccluster.Must(t, secondary.WaitLog("shared-ca is disabled until the upgrade is finalized"))
	for _, s := range servers {
		s.waitFor("/v1/config/tcp-route", `"Bound"`)
		s.expectSessionCheck(false)
		s.waitFor(upgradeStatus, `"Finalized":false,"OldestRelease":"0.1.0"`)
	}
	primary.snapshot() // the first release then opens a Raft snapshot here, and the log in dc2
	for _, s := range servers {
		s.restart(binaryOf("0.1.0"))
		s.must("PUT /v1/kv/after", "rollback")
		s.waitFor("/v1/config/tcp-route", `"route"`)
	}
	load.verify(primary)
	secondary.waitFor(caRoots, own)
}

func TestNewClusterWithAnOldServerIsNotFinalized(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	config := object{"server": true, "bootstrap_expect": 2, "performance": object{"raft_multiplier": 1}}
	current, old := newAgent(t, dir, "a-current", config), newAgent(t, dir, "b-old", config)
	old.Settings["retry_join"] = []string{current.Addr("serf_lan")}
	current.start(proccluster.Binary())
	old.start(binaryOf("0.2.0"))
	current.waitReady()
	old.waitReady()
	current.waitFor(upgradeStatus, `"Finalized":false,"OldestRelease":"0.1.0"`)
	old.restart(proccluster.Binary())
	current.finalize()

	late := newAgent(t, dir, "c-late", object{"server": true, "retry_join": []string{current.Addr("serf_lan")}})
	late.start(binaryOf("0.3.0"))
	proccluster.Eventually(t, "the old server is refused", func() error {
		if !strings.Contains(current.Log()+old.Log(), "which this cluster has used") {
			return errors.New("the leader has not refused the old server")
		}
		return nil
	})
	if peers := current.must("GET /v1/operator/raft/configuration", ""); strings.Contains(peers, late.Name) {
		t.Fatalf("an old server was added to the finalized cluster: %s", peers)
	}
}

func TestServerOf060StopsOnFinalizedData(t *testing.T) {
	t.Parallel()
	a := newAgent(t, t.TempDir(), "server", object{"server": true, "bootstrap": true})
	a.start(binaryOf("0.6.0"))
	a.waitReady()
	a.restart(proccluster.Binary())
	a.finalize()
	load.write(a)
	a.stop()
	a.start(binaryOf("0.6.0"))
	proccluster.Must(t, a.WaitLog("0.7.0"))
	if code, err := a.Wait(proccluster.Timeout); err != nil || code == 0 {
		t.Errorf("0.6.0 did not exit with an error: code %d, %v", code, err)
	}
	a.start(proccluster.Binary())
	a.waitReady()
	load.verify(a)
}

// An older release would drop fields that it does not know, and diverge without an error.
func TestOlderReleasesStopOnFinalizedData(t *testing.T) {
	t.Parallel()
	const unknownCommand, unknownTable = "run the same version as the other servers", "required-releases"
	for name, tc := range map[string]struct {
		version string
		prepare func(a *agent, oldSnapshot []byte)
		want    string
	}{
		"log of 0.2.0":            {"0.2.0", func(*agent, []byte) {}, unknownCommand},
		"log":                     {"0.3.0", func(*agent, []byte) {}, unknownCommand},
		"snapshot":                {"0.3.0", func(a *agent, _ []byte) { a.snapshot() }, unknownTable},
		"restored older snapshot": {"0.3.0", func(a *agent, old []byte) { a.must("PUT /v1/snapshot", string(old)) }, unknownTable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAgent(t, t.TempDir(), "server", object{"server": true, "bootstrap": true})
			a.start(binaryOf(tc.version))
			a.waitReady()
			old := a.snapshot()
			a.restart(proccluster.Binary())
			a.finalize()
			tc.prepare(a, old)
			a.stop()
			a.start(binaryOf(tc.version))
			proccluster.Must(t, a.WaitLog(tc.want))
			if code, err := a.Wait(proccluster.Timeout); err != nil || code == 0 {
				t.Errorf("the older release did not exit with an error: code %d, %v", code, err)
			}
			a.IgnoreFailure() // 0.3.0 stops with a panic if it falls back to an older snapshot whose log is gone
			a.start(proccluster.Binary())
			a.waitFor(upgradeStatus, `"Finalized":true`)
		})
	}
}

func TestCLIWarnsWhenRollbackEnds(t *testing.T) {
	t.Parallel()
	a := newAgent(t, t.TempDir(), "server", object{"server": true, "bootstrap": true})
	a.startUpgraded()
	for _, warns := range []bool{true, false} {
		out, err := a.CLI("kv", "history-config", "enable", "app/").Run()
		if err != nil || strings.Contains(out, "can no longer be rolled back to 0.1.0") != warns {
			t.Errorf("want a warning: %t, got %s (%v)", warns, out, err)
		}
	}
}
