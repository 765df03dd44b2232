package consulrpc

import (
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"lictor/internal/consulwire"
)

// restoreRecording starts a server with await_restore and restores a snapshot of Consul 1.21.4 whose index is 94.
func restoreRecording(t *testing.T) (s *Server, archive string) {
	saved, err := os.ReadFile("../testcluster/testdata/consul-1.21-rich.snap")
	must(t, err)
	s = launch(t, ACLs, "await_restore = true")
	Eventually(t, "the snapshot is restored", func() bool {
		status, _ := s.TryHTTP(ManagementToken, "PUT", "/v1/snapshot?initial", string(saved))
		return status == 200
	})
	return s, string(saved)
}

// blockingIndex runs a blocking query and returns the index of its reply.
func blockingIndex(t *testing.T, s *Server, method string, args Map, index uint64, wait time.Duration) uint64 {
	t.Helper()
	request := Map{"Datacenter": "dc1", "Token": ManagementToken, "MinQueryIndex": index, "MaxQueryTime": wait}
	maps.Copy(request, args)
	var meta struct{ Index uint64 }
	var packed string
	switch method {
	case "ConfigEntry.ResolveServiceConfig":
		must(t, s.CallInto(method, request, &packed))
		must(t, consulwire.Decode([]byte(packed), &meta))
	case "ConfigEntry.Get": // of a missing entry
		must(t, s.CallInto(method, request, &packed))
		must(t, consulwire.Decode([]byte(packed), new(string), &meta))
	default:
		must(t, s.CallInto(method, request, &meta))
	}
	return meta.Index
}

// Each index is that of the Index row or the record that the query depends on in the snapshot.
var cutoverQueries = []struct {
	method string
	args   Map
	index  uint64
}{
	{"ConfigEntry.ResolveServiceConfig", Map{"Name": "web"}, 60},
	{"ConfigEntry.ResolveServiceConfig", Map{"Name": "unconfigured"}, 60},
	{"ConfigEntry.Get", Map{"Kind": "service-router", "Name": "none"}, 60},
	{"ConfigEntry.Get", Map{"Kind": "tcp-route", "Name": "none"}, 60},
	{"DiscoveryChain.Get", Map{"Name": "web"}, 60},
	{"Intention.Match", Map{"Match": Map{"Type": "destination", "Entries": []Map{{"Name": "web"}}}}, 60},
	{"Intention.List", nil, 60},
	{"ConnectCA.Roots", nil, 89},
	{"Health.ServiceNodes", Map{"ServiceName": "db"}, 39},
	{"Health.ServiceNodes", Map{"ServiceName": "web"}, 91},
	{"Health.ServiceNodes", Map{"ServiceName": "web", "Connect": true}, 70},
	{"Health.ServiceChecks", Map{"ServiceName": "web"}, 91},
	{"Health.NodeChecks", Map{"Node": "ext1"}, 91},
	{"Catalog.ServiceNodes", Map{"ServiceName": "db"}, 39},
	{"Catalog.NodeServiceList", Map{"Node": "ext1"}, 39},
	{"KVS.Get", Map{"Key": "none"}, 81},
	{"KVS.List", Map{"Key": "none/"}, 81},
	{"PreparedQuery.List", nil, 83},
	{"ACL.AuthMethodList", nil, 34},
}

func TestUnchangedResultsKeepTheirIndexAcrossCutover(t *testing.T) {
	s, archive := restoreRecording(t)
	for _, q := range cutoverQueries {
		for held, want := range map[uint64]uint64{0: q.index, q.index - 1: q.index, q.index: q.index, 93: 93} {
			if got := blockingIndex(t, s, q.method, q.args, held, time.Millisecond); got != want {
				t.Errorf("%s %v after index %d: index %d, want %d", q.method, q.args, held, got, want)
			}
		}
	}

	s.HTTP("PUT", "/v1/config", `{"Kind":"service-defaults","Name":"unconfigured","Protocol":"grpc"}`)
	written := blockingIndex(t, s, "ConfigEntry.ResolveServiceConfig", Map{"Name": "unconfigured"}, 94, timeout)
	if written <= 94 {
		t.Errorf("a later write has index %d", written)
	}

	// Clients have seen the state that a second restore replaces.
	s.HTTP("PUT", "/v1/snapshot", archive)
	for _, q := range cutoverQueries {
		if got := blockingIndex(t, s, q.method, q.args, 0, 0); got <= written {
			t.Errorf("%s %v after another restore: index %d", q.method, q.args, got)
		}
	}
}

func TestRestoreOfOwnSnapshotAfterCutoverWakesQueries(t *testing.T) {
	s, _ := restoreRecording(t)
	archive := s.HTTP("GET", "/v1/snapshot", "")
	s.HTTP("PUT", "/v1/kv/later", "x")
	written := blockingIndex(t, s, "KVS.Get", Map{"Key": "later"}, 0, 0)
	s.HTTP("PUT", "/v1/snapshot", archive)
	if got := blockingIndex(t, s, "KVS.List", Map{"Key": "later"}, 0, 0); got <= written {
		t.Errorf("index %d after the restore, %d before", got, written)
	}
}

// resume opens a health subscription with an index below 128, and reads the event that announces a new snapshot.
func (c *grpcClient) resume(service string, index byte) grpc.ClientStream {
	stream, err := c.conn.NewStream(c.ctx, &grpc.StreamDesc{ServerStreams: true}, "/subscribe.StateChangeSubscription/Subscribe")
	must(c.t, err)
	must(c.t, stream.SendMsg(grpcMessage(healthTopic+grpcField(3, ManagementToken)+string([]byte{4 << 3, index})+grpcField(10, grpcField(1, service)))))
	must(c.t, stream.RecvMsg(new(emptypb.Empty)))
	return stream
}

func TestResumedSubscriptionKeepsItsIndexAcrossCutover(t *testing.T) {
	s, _ := restoreRecording(t)
	c := dialGRPC(t, s)
	for held, want := range map[byte]uint64{90: 91, 91: 91, 93: 93} {
		if got := c.expect(c.resume("web", held), "register", 0); got != want {
			t.Errorf("resumed after index %d: index %d, want %d", held, got, want)
		}
	}
}

func TestMissingServiceKeepsItsIndexAcrossCutover(t *testing.T) {
	const held = 66 // the index of Consul's services table
	s, _ := restoreRecording(t)
	s.HTTP("PUT", "/v1/catalog/deregister", `{"Node":"ext1"}`) // which has the service db
	methods := []string{"Health.ServiceNodes", "Catalog.ServiceNodes"}
	for _, method := range methods {
		if got := blockingIndex(t, s, method, Map{"ServiceName": "none"}, held, time.Millisecond); got != held {
			t.Errorf("%s of a service that never existed: index %d", method, got)
		}
		for service, index := range map[string]uint64{"none": held - 1, "DB": held} { // the client may hold instances
			if got := blockingIndex(t, s, method, Map{"ServiceName": service}, index, timeout); got <= 94 {
				t.Errorf("%s of %s after index %d: index %d", method, service, index, got)
			}
		}
	}
	c := dialGRPC(t, s)
	stream := c.resume("none", held)
	if got := c.expect(stream, "end of snapshot", 0); got != held {
		t.Errorf("subscription: index %d", got)
	}
	c.expect(c.resume("db", held), "end of snapshot", 94)

	s.HTTP("PUT", "/v1/catalog/register", `{"Node":"ext","Address":"127.0.0.1","Service":{"Service":"none"}}`)
	c.expect(stream, "register", 94)
	for _, method := range methods {
		if got := blockingIndex(t, s, method, Map{"ServiceName": "none"}, held, timeout); got <= 94 {
			t.Errorf("%s after a registration: index %d", method, got)
		}
	}
}

func TestEmptyGatewayServicesIsAList(t *testing.T) {
	reply := Start(t).MustCall("Catalog.GatewayServices", Map{"ServiceName": "none"})
	if services, ok := reply.(Map)["Services"].([]any); !ok || services == nil {
		t.Errorf("got %#v", reply)
	}
}

func TestAssignManualVirtualIPs(t *testing.T) {
	s := Start(t)
	assign := func(service string) string {
		return fmt.Sprint(s.MustCall("Internal.AssignManualServiceVIPs", Map{"Service": service, "ManualVIPs": []string{"192.0.2.1"}}))
	}
	for _, service := range []string{"a", "b"} {
		s.HTTP("PUT", "/v1/config", `{"Kind":"service-resolver","Name":"`+service+`"}`)
	}
	for _, step := range [][2]string{
		{"none", "map[Found:false UnassignedFrom:<nil>]"},
		{"a", "map[Found:true UnassignedFrom:<nil>]"},
		{"b", "map[Found:true UnassignedFrom:[map[ServiceName:map[Name:a]]]]"},
	} {
		if got := assign(step[0]); got != step[1] {
			t.Errorf("%s: got %s, want %s", step[0], got, step[1])
		}
	}
}
