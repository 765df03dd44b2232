package xds

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/catalog"
)

// An extendedEnvoy applies the listeners and clusters that lack a text, and rejects the others.
type extendedEnvoy struct {
	*fakeEnvoy
	rejects string
	applied map[string]string // the encoded resources by name
	changes int
}

func connectExtended(t *testing.T, rejects string, extensions ...catalog.EnvoyExtension) *extendedEnvoy {
	e := &extendedEnvoy{fakeEnvoy: connectEnvoy(t, map[string]any{"protocol": "http"}), rejects: rejects, applied: map[string]string{}}
	e.run(0)
	e.extend(extensions...)
	return e
}

func (e *extendedEnvoy) extend(extensions ...catalog.EnvoyExtension) {
	sidecar := *e.sidecar
	sidecar.Proxy.EnvoyExtensions = extensions
	e.setSidecar(&sidecar)
	e.run(0)
}

func (e *extendedEnvoy) run(d time.Duration) {
	for end := time.Now().Add(d); ; time.Sleep(time.Second) {
		for synctest.Wait(); len(e.responses) > 0; synctest.Wait() {
			e.requests <- e.apply(<-e.responses)
		}
		if !time.Now().Before(end) {
			return
		}
	}
}

func (e *extendedEnvoy) apply(r *response) *request {
	reply := &request{TypeUrl: r.TypeUrl, ResponseNonce: r.Nonce}
	for _, x := range r.Resources {
		if body := string(x.Resource.Value); strings.Contains(body, e.rejects) {
			reply.ErrorDetail = status.New(codes.Internal, "no").Proto()
		} else if body != e.applied[x.Name] {
			e.applied[x.Name] = body
			e.changes++
		}
	}
	return reply
}

func (e *extendedEnvoy) expect(name string, has ...string) {
	e.t.Helper()
	for _, text := range has {
		if absent, negated := strings.CutPrefix(text, "!"); strings.Contains(e.applied[name], absent) == negated {
			e.t.Fatalf("%s does not match %q: %q", name, text, e.applied[name])
		}
	}
}

func inboundScript(text string) catalog.EnvoyExtension {
	return catalog.EnvoyExtension{Name: "builtin/lua", Arguments: map[string]any{"Script": text, "Listener": "inbound"}}
}

func inboundPatch(required bool, kind, path, value string) catalog.EnvoyExtension {
	filter := map[string]any{"ResourceType": kind, "TrafficDirection": "inbound"}
	return catalog.EnvoyExtension{Name: "builtin/property-override", Required: required,
		Arguments: map[string]any{"Patches": []any{map[string]any{"ResourceFilter": filter, "Op": "add", "Path": path, "Value": value}}}}
}

const closed = "unsupported_config"

func TestRejectedScriptClosesListenerUntilItIsFixed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectExtended(t, "broken", inboundScript("broken"))
		e.expect(publicListener, closed)
		e.extend(inboundScript("fixed"))
		e.expect(publicListener, "fixed", "!"+closed)
	})
}

func TestRejectedOptionalPatchIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectExtended(t, "broken", inboundScript("valid"), inboundPatch(false, "listener", "/stat_prefix", "broken"))
		e.expect(publicListener, "valid", "!"+closed)
	})
}

func TestTwoRejectedOptionalPatchesAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectExtended(t, "broken", inboundScript("valid"), inboundPatch(false, "listener", "/stat_prefix", "broken"),
			inboundPatch(false, "listener", "/address/socket_address/resolver_name", "broken"))
		e.expect(publicListener, "valid", "!"+closed)
	})
}

func TestRejectedRequiredPatchClosesListenerUntilCauseIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectExtended(t, "broken", inboundPatch(true, "cluster", "/alt_stat_name", "broken"))
		e.expect(publicListener, closed)
		e.changes = 0
		if e.run(5 * recheckInterval); e.changes > 0 {
			t.Errorf("retries changed %d resources", e.changes)
		}
		e.rejects = "nothing"
		e.run(recheckInterval)
		e.expect(publicListener, "!"+closed)
		e.expect("local_app", "broken")
	})
}

// Envoy rejects the listener with or without the extension, as for a port in use.
func TestOtherRejectionLeavesExtensionInForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		patch := inboundPatch(false, "cluster", "/alt_stat_name", "patched")
		second := inboundPatch(false, "listener", "/stat_prefix", "patched")
		patch.Arguments["Patches"] = append(patch.Arguments["Patches"].([]any), second.Arguments["Patches"].([]any)...)
		e := connectExtended(t, publicListener, patch, inboundScript("valid"))
		e.changes = 0
		if e.run(5 * recheckInterval); e.changes > 0 {
			t.Errorf("retries changed %d resources", e.changes)
		}
		e.expect("local_app", "patched")
		e.rejects = "nothing"
		e.run(maxRetryPause)
		e.expect(publicListener, "patched", "valid")
	})
}

func TestOnlyTheRejectedExtensionIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		valid := inboundPatch(true, "listener", "/stat_prefix", "valid")
		e := connectExtended(t, "broken", inboundPatch(false, "cluster", "/alt_stat_name", "broken"), inboundPatch(false, "cluster", "/lb_policy", "RANDOM"),
			inboundPatch(false, "cluster", "/load_assignment/cluster_name", "valid"), valid, inboundScript("broken"))
		e.expect("local_app", "valid")
		e.expect(publicListener, closed)
		e.extend(valid)
		e.expect(publicListener, "valid", "!"+closed)
	})
}

// A closed listener lacks the setting, so its acceptance would not prove that the script was the cause.
func TestRejectedSettingIsNotBlamedOnScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectExtended(t, "http_connection_manager", inboundScript("valid"))
		e.run(2 * recheckInterval)
		e.expect(publicListener, "!"+closed)
	})
}
