package federationstate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// namedSigner signs with the name of its datacenter.
type namedSigner string

func (s namedSigner) SignAsServer([]byte) ([][]byte, []byte, error) { return nil, []byte(s), nil }

func (namedSigner) VerifyServerSignature(datacenter string, _ []byte, _ [][]byte, signature []byte) error {
	if string(signature) != datacenter {
		return errors.New("wrong signer")
	}
	return nil
}

// serviceIn returns a service with the feature in effect. The primary datacenter is dc1, and only "alive" has live servers.
func serviceIn(t *testing.T, datacenter string) *Service {
	t.Helper()
	log, err := state.NewLocal(1, append(catalog.Tables(), Table, raftstore.RequiredFeatures)...)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := log.Apply(t.Context(), &raftstore.RequireFeature{Name: Feature}); err != nil {
		t.Fatal(err)
	}
	s := &Service{Datacenter: datacenter, Configured: true, Log: log, Logger: slog.New(slog.DiscardHandler), Signer: namedSigner(datacenter),
		IsAlive: func(datacenter string) bool { return datacenter == "alive" }}
	if datacenter != "dc1" {
		s.Primary = "dc1"
	}
	return s
}

func stateAt(datacenter, address string, index uint64) *State {
	return &State{Datacenter: datacenter, ModifyIndex: index, MeshGateways: []*catalog.Entry{{Node: &catalog.Node{Node: "n"},
		Service: &catalog.Instance{ID: "gateway", Address: address}, Checks: []*catalog.Check{{CheckID: "c", Status: catalog.Passing}}}}}
}

func wantStored(t *testing.T, s *Service, want string) {
	t.Helper()
	var got []string
	states, _ := All(s.Log.DB().ReadUnwatched())
	for _, row := range states {
		got = append(got, row.Datacenter+"="+row.MeshGateways[0].Service.Address)
	}
	if strings.Join(got, " ") != want {
		t.Errorf("stored %q, want %q", got, want)
	}
}

func TestReportWritesOnlyNewerChanges(t *testing.T) {
	s := serviceIn(t, "dc1")
	report := func(row *State, cas *uint64) {
		t.Helper()
		if _, err := s.Report(t.Context(), acl.AllowAll(), &Report{row, cas}); err != nil {
			t.Fatal(err)
		}
	}
	report(stateAt("dc2", "new", 0), new(uint64(0)))
	before := s.Log.DB().Applied()
	delayed, output := stateAt("dc2", "old", 0), stateAt("dc2", "new", 0)
	delayed.UpdatedAt, output.MeshGateways[0].Checks[0].Output = time.Now().Add(time.Hour), "changed"
	report(delayed, new(uint64(0)))
	report(output, nil)
	if s.Log.DB().Applied() != before {
		t.Error("a delayed report or a check's output caused a write")
	}
	report(stateAt("dc2", "newer", 0), &before)
	wantStored(t, s, "dc2=newer")
}

func TestRefusedChanges(t *testing.T) {
	s := serviceIn(t, "dc1")
	report := func(az acl.Authorizer, row *State) error {
		_, err := s.Report(t.Context(), az, &Report{State: row})
		return err
	}
	remove := func(az acl.Authorizer, datacenter string) error {
		_, err := s.Delete(t.Context(), az, &datacenter)
		return err
	}
	if err := errors.Join(report(acl.AllowAll(), stateAt("alive", "a", 0)), report(acl.AllowAll(), stateAt("dc2", "b", 0))); err != nil {
		t.Fatal(err)
	}
	for i, test := range []struct {
		err  error
		want rpc.Code
	}{
		{report(acl.DenyAll(), stateAt("dc2", "forged", 0)), rpc.PermissionDenied},
		{report(acl.AllowAll(), stateAt("DC1", "forged", 0)), rpc.Invalid},
		{report(acl.AllowAll(), nil), rpc.Invalid},
		{report(acl.AllowAll(), &State{Datacenter: "dc2", MeshGateways: []*catalog.Entry{{}}}), rpc.Invalid},
		{remove(acl.DenyAll(), "dc2"), rpc.PermissionDenied},
		{remove(acl.AllowAll(), "dc1"), rpc.Invalid},
		{remove(acl.AllowAll(), "alive"), rpc.Conflict},
	} {
		if rpc.CodeOf(test.err) != test.want {
			t.Errorf("case %d: got %v, want the code %s", i, test.err, test.want)
		}
	}
	s.Configured = false
	if err := report(acl.AllowAll(), stateAt("dc3", "c", 0)); !errors.Is(err, ErrNotInEffect) {
		t.Errorf("without the key: %v", err)
	}
	wantStored(t, s, "alive=a dc2=b")
}

func TestPushAcceptsOnlyThePrimarysNewerState(t *testing.T) {
	s := serviceIn(t, "dc2")
	push := func(signer string, row *State) error {
		encoded, err := row.MarshalMsg(nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.Push(t.Context(), acl.DenyAll(), &Push{State: encoded, Signature: []byte(signer)})
		return err
	}
	if err := errors.Join(push("dc1", stateAt("dc1", "new", 20)), push("dc1", stateAt("dc1", "old", 10))); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{push("dc3", stateAt("dc1", "forged", 30)), push("dc1", stateAt("dc3", "forged", 30))} {
		if rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("got %v, want a denial", err)
		}
	}
	wantStored(t, s, "dc1=new")
}

func TestReplicationWaitsBeforeGoingBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &secondary{Service: serviceIn(t, "dc2")}
		replicate := func(states ...*State) {
			t.Helper()
			if err := s.replicate(t.Context(), states); err != nil {
				t.Fatal(err)
			}
		}
		const all = "alive=a dc1=new dc3=c"
		current := []*State{stateAt("alive", "a", 5), stateAt("dc1", "new", 20), stateAt("dc2", "stale", 6), stateAt("dc3", "c", 7)}
		replicate(current...)
		replicate(stateAt("dc1", "old", 10))
		wantStored(t, s.Service, all)

		replicate(current...) // ends the grace period
		time.Sleep(restoreGrace)
		replicate(stateAt("dc1", "old", 10))
		wantStored(t, s.Service, all)

		time.Sleep(restoreGrace)
		replicate(stateAt("dc1", "rebuilt", 10))
		wantStored(t, s.Service, "alive=a dc1=rebuilt")
	})
}

func TestLastingFailureIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log, rounds := serviceIn(t, "dc2"), new(strings.Builder), 0
		s.Logger = slog.New(slog.NewTextHandler(log, nil))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		s.repeat(ctx, s.warning("failed", func(context.Context) error {
			rounds++
			return ErrNotInEffect
		}))
		if lines := strings.Count(log.String(), "\n"); lines != 1 || rounds < 10 || rounds > 50 {
			t.Errorf("%d rounds logged %d lines", rounds, lines)
		}
	})
}

func TestSummarizeRetainsMarkedGatewaysFirst(t *testing.T) {
	var gateways []*catalog.Entry
	for i := range 2000 {
		gateways = append(gateways, &catalog.Entry{Node: &catalog.Node{Node: fmt.Sprintf("n%04d", i)}, Service: &catalog.Instance{}})
	}
	gateways[1999].Service.Meta = map[string]string{ExposeMeta: "1"}
	row := &State{Datacenter: "dc1", MeshGateways: summarize(gateways)}
	if err := row.Validate(); err != nil || len(row.MeshGateways) < 100 || !slices.ContainsFunc(row.MeshGateways, Marked) {
		t.Errorf("retained %d gateways: %v", len(row.MeshGateways), err)
	}
}

func TestRoutesListOnlyServersOfBothCatalogAndGossip(t *testing.T) {
	s, changed := serviceIn(t, "dc1"), make(chan struct{})
	s.Members = func() ([]Server, <-chan struct{}) {
		return []Server{{"s1", "10.0.0.1:8300"}, {"unregistered", "10.0.0.2:8300"}}, changed
	}
	for _, c := range []state.Command{
		&catalog.Register{Node: "s1", Address: "10.6.6.6", Service: &catalog.Instance{ID: "consul", Service: "consul", Port: 22}},
		&catalog.Register{Node: "forged", Address: "10.6.6.7", Service: &catalog.Instance{ID: "consul", Service: "consul", Port: 22}},
		&Change{Upserts: []*State{stateAt("dc1", "a", 0), stateAt("dc2", "b", 0)}},
	} {
		if _, err := s.Log.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	tx := s.Log.DB().Read()
	routes, _, err := s.Routes(tx, acl.AllowAll(), nil)
	if err != nil || !slices.Equal(routes.Servers, []Server{{"s1", "10.0.0.1:8300"}}) || len(routes.Gateways) != 1 || routes.Gateways["dc2"] == nil {
		t.Errorf("got %+v, %v", routes, err)
	}
	close(changed)
	if !tx.Watch().Fired() {
		t.Error("a change of the members does not wake the query")
	}
	if routes, _, err := s.Routes(tx, acl.DenyAll(), nil); err != nil || len(routes.Servers)+len(routes.Gateways) > 0 {
		t.Errorf("without permissions: %+v, %v", routes, err)
	}
}

// stalledLog commits nothing, like a leader that has lost its quorum.
type stalledLog struct{ state.Log }

func (stalledLog) Apply(ctx context.Context, _ state.Command) (any, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestWaitForAnotherWriteEndsWithTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serviceIn(t, "dc1")
		s.Log = stalledLog{s.Log}
		go s.Report(t.Context(), acl.AllowAll(), &Report{State: stateAt("dc2", "a", 0)})
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.Report(ctx, acl.AllowAll(), &Report{State: stateAt("dc3", "b", 0)}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	})
}
