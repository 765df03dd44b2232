package migrate

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/gossip"
	"lictor/internal/apiclient"
)

func rawKey(name rune) []byte { return bytes.Repeat([]byte{byte(name)}, 16) }

func textKey(name rune) string { return base64.StdEncoding.EncodeToString(rawKey(name)) }

// poolWith describes a pool of two members. Each letter is a key on one member.
func poolWith(wan bool, installed, primary string) gossip.KeyringResponse {
	count := func(names string) map[string]int {
		members := map[string]int{}
		for _, name := range names {
			members[textKey(name)]++
		}
		return members
	}
	return gossip.KeyringResponse{WAN: wan, Keys: count(installed), PrimaryKeys: count(primary), NumNodes: 2}
}

// serveKeyrings answers like /v1/operator/keyring. The first pool is the LAN's, and the request fails if the wanted one is missing.
func serveKeyrings(w http.ResponseWriter, r *http.Request, pools []gossip.KeyringResponse) {
	switch {
	case len(pools) > 0 && r.URL.Query().Has("local-only"):
		_ = json.NewEncoder(w).Encode(pools[:1])
	case len(pools) > 1:
		_ = json.NewEncoder(w).Encode(pools)
	default:
		http.Error(w, "1/2 nodes reported success", http.StatusInternalServerError)
	}
}

func TestCheckComparesEncryptWithKeyrings(t *testing.T) {
	type pools = []gossip.KeyringResponse
	const server = "server = true"
	lanA, wanA := poolWith(false, "aa", ""), poolWith(true, "aa", "")
	for name, tc := range map[string]struct {
		pools                    pools
		config, blocker, warning string
	}{
		"same key":              {pools: pools{lanA, wanA}, config: server},
		"rotated":               {pools: pools{poolWith(false, "bb", ""), wanA}, config: server, blocker: "LAN gossip pool: its gossip key is not installed"},
		"rotated, on a client":  {pools: pools{poolWith(false, "bb", ""), wanA}, warning: "empty data directory"},
		"missing on one member": {pools: pools{poolWith(false, "abb", "bb"), wanA}, config: server, blocker: "not installed"},
		"no longer primary":     {pools: pools{poolWith(false, "aabb", "bb"), wanA}, config: server, blocker: "lacks a gossip key"},
		"primary unknown":       {pools: pools{poolWith(false, "aabb", ""), wanA}, config: server, blocker: "lacks a gossip key"},
		"spare key":             {pools: pools{poolWith(false, "aabb", "aa"), wanA}, config: server},
		"other WAN key":         {pools: pools{lanA, poolWith(true, "bb", "")}, config: server, blocker: "WAN gossip pool"},
		"copied keyring":        {pools: pools{lanA, poolWith(true, "bb", "")}, config: server + " await_restore = true"},
		"WAN list fails":        {pools: pools{lanA}, config: server, warning: "Failed to list the WAN"},
	} {
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveKeyrings(w, r, tc.pools) }))
		t.Cleanup(api.Close)
		dir := t.TempDir()
		config := fmt.Sprintf(`data_dir = %q bind_addr = "127.0.0.1" encrypt = %q %s`, dir, textKey('a'), tc.config)
		writeFile(t, filepath.Join(dir, "consul.hcl"), config)
		writeFile(t, filepath.Join(dir, "serf", "remote.keyring"), fmt.Sprintf("[%q]", textKey('b')))
		check := &clusterCheck{checkReport: new(checkReport), client: clientOf(t, api.URL), federated: true, encrypted: true}
		check.config = new(checkReport).checkConfig([]string{filepath.Join(dir, "consul.hcl")}).Config
		if err := check.checkKeyrings(t.Context()); err != nil || check.config == nil {
			t.Fatalf("%s: error %v, configuration loaded: %t", name, err, check.config != nil)
		}
		for want, got := range map[*string][]finding{&tc.blocker: check.Blockers, &tc.warning: check.Warnings} {
			if len(got) != min(len(*want), 1) || !strings.Contains(fmt.Sprint(got), *want) {
				t.Errorf("%s: got %v, want %q", name, got, *want)
			}
		}
	}
}

func clientOf(t *testing.T, address string) *apiclient.Client {
	t.Helper()
	console := &cli.Console{Getenv: func(string) string { return "" }}
	cl, err := console.ClientFlags(flag.NewFlagSet("", flag.ContinueOnError)).WithAddress(address).Client()
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCutoverComparesKeyringsBeforeStopping(t *testing.T) {
	type pools = []gossip.KeyringResponse
	m := newCutoverModel(t)
	for want, keyrings := range map[string]pools{
		"cannot join the LAN gossip pool": {poolWith(false, "bb", ""), poolWith(true, "aa", "")},
		"cannot join the WAN gossip pool": {poolWith(false, "aa", ""), poolWith(true, "bb", "")},
		"pass -skip-keyring-check":        {},
	} {
		m.locked(func() { m.federated, m.lictorKey, m.keyrings = true, gossip.KeyFingerprint(rawKey('a')), keyrings })
		err := m.run(nil)
		m.wantFailure(err, want, 0)
		m.wantFailure(err, "has not stopped any server", 0)
	}
	m.locked(func() { m.federated, m.keyrings = false, pools{poolWith(false, "aa", "")} })
	m.finish()

	m = newCutoverModel(t)
	m.locked(func() { m.lictorKey = "unlisted" })
	m.finish("-skip-keyring-check")
}

// A server that has started with an outdated key has saved it, so correcting encrypt alone changes nothing.
func TestCheckNamesKeyringFileThatOverridesEncrypt(t *testing.T) {
	pools := []gossip.KeyringResponse{poolWith(false, "aa", "")}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveKeyrings(w, r, pools) }))
	t.Cleanup(api.Close)
	dir := t.TempDir()
	configFile, keyringFile := filepath.Join(dir, "lictor.hcl"), filepath.Join(dir, "serf", "local.keyring")
	writeFile(t, configFile, fmt.Sprintf(`data_dir = %q bind_addr = "127.0.0.1" encrypt = %q server = true await_restore = true`, dir, textKey('a')))
	writeFile(t, keyringFile, fmt.Sprintf("[%q]", textKey('b')))

	check := &clusterCheck{checkReport: new(checkReport), client: clientOf(t, api.URL), encrypted: true}
	check.config = new(checkReport).checkConfig([]string{configFile}).Config
	if err := check.checkKeyrings(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(check.Blockers) != 1 || !strings.Contains(fmt.Sprint(check.Blockers), keyringFile) {
		t.Errorf("got %v, want a blocker that names %s", check.Blockers, keyringFile)
	}
}

func TestKeyringQueryIsRepeatedIfMembersMissIt(t *testing.T) {
	var requests atomic.Int32
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var pools []gossip.KeyringResponse
		if requests.Add(1) > 2 {
			pools = append(pools, poolWith(false, "aa", ""))
		}
		serveKeyrings(w, r, pools)
	}))
	t.Cleanup(api.Close)
	rings, err := listKeyrings(t.Context(), clientOf(t, api.URL), false, nil)
	if err != nil || len(rings.LAN.Accepted) != 1 {
		t.Errorf("got %+v, %v", rings.LAN, err)
	}
}
