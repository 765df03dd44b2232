package outbound

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/catalog/summary"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/reason"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/txn"
)

func namedPorts() []catalog.NamedPort {
	return []catalog.NamedPort{{Name: "metrics", Port: 9090}, {Name: "http", Port: 8080, Default: true}}
}

// Consul 1.22 and later send Port 0 for a service that was registered with Ports.
func TestRepliesHaveTheDefaultPort(t *testing.T) {
	node, service := fields{"Node": "n1"}, fields{"ID": "web", "Service": "web", "Port": 0, "Ports": namedPorts()}
	entries := fields{"Nodes": []fields{{"Node": node, "Service": service}}}
	c := clientOf("2.1.1", func(method string, _ fields) any {
		return map[string]fields{
			"Health.ServiceNodes":     entries,
			"Internal.ServiceDump":    entries,
			"Catalog.ServiceNodes":    {"ServiceNodes": []fields{{"ServiceAddress": "10.0.0.1", "ServicePort": 0, "ServicePorts": namedPorts()}}},
			"Catalog.NodeServices":    {"NodeServices": fields{"Node": node, "Services": fields{"web": service}}},
			"Catalog.NodeServiceList": {"NodeServices": fields{"Node": node, "Services": []fields{service}}},
			"Internal.NodeDump":       {"Dump": []fields{{"Node": "n1", "Services": []fields{service}}}},
			"Txn.Apply":               {"Results": []fields{{"Service": service}}},
		}[method]
	})
	var written txn.Response
	if err := rpc.Decode(must(c.Call(t.Context(), rpc.Header{}, txn.WriteMethod.Name, nil)), &written); err != nil {
		t.Fatal(err)
	}
	h := rpc.Header{}
	for name, port := range map[string]int{
		"health":        must(fetch(t, c, h, catalog.ServiceHealthQuery, catalog.ServiceHealth{})).Rows[0].Service.Port,
		"catalog":       must(fetch(t, c, h, catalog.ServiceNodesQuery, catalog.ServiceNodes{})).Rows[0].ServicePort,
		"address":       must(fetch(t, c, h, catalog.AddressQuery, catalog.AtAddress{Address: "10.0.0.1"})).Instances[0].Service.Port,
		"node":          must(fetch(t, c, h, catalog.NodeQuery, catalog.OnNode{})).Services["web"].Port,
		"node services": must(fetch(t, c, h, catalog.NodeServicesQuery, catalog.OnNode{})).Services[0].Port,
		"node dump":     must(fetch(t, c, h, summary.NodesQuery, summary.NodesRequest{})).Rows[0].Services[0].Port,
		"service dump":  must(fetch(t, c, h, summary.ServiceDumpQuery, summary.DumpRequest{})).Entries[0].Service.Port,
		"transaction":   written.Results[0].Service.Port,
	} {
		if port != 8080 {
			t.Errorf("%s: got port %d", name, port)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestNamedPortsAreSentWithoutPort(t *testing.T) {
	web := catalog.Instance{ID: "web", Service: "web", Port: 8080, Ports: namedPorts()}
	for method, args := range map[string]any{
		catalog.RegisterMethod.Name: &catalog.Register{Service: &web},
		txn.WriteMethod.Name:        &txn.Ops{{Service: &txn.ServiceOp{Service: web}}},
	} {
		for version, supported := range map[string]bool{"unknown": false, "1.21.9": false, "1.22.0": true, "2.1.1": true} {
			var sent string
			c := clientOf(version, func(_ string, args fields) any {
				sent = fmt.Sprint(args)
				return nil
			})
			_, err := c.Call(t.Context(), rpc.Header{}, method, encoded(t, args))
			if supported && (err != nil || !strings.Contains(sent, " Port:0 Ports:[map[Default:false Name:metrics Port:9090] map[")) {
				t.Errorf("%s on %s: sent %s, %v", method, version, sent, err)
			}
			if !supported && (sent != "" || !reason.Is(err, reason.NeedsLictor) || !strings.Contains(err.Error(), "before Consul 1.22")) {
				t.Errorf("%s on %s: sent %s, %v", method, version, sent, err)
			}
		}
	}
}

func TestHeaderLimitIsSentToConsul2(t *testing.T) {
	put := &configentry.Put{Entry: configentry.Entry{Kind: "service-defaults", Name: "web", Text: `{"MaxRequestHeadersKB": 96}`}}
	for version, supported := range map[string]bool{"unknown": false, "1.21.4": false, "2.0.0": true} {
		server := new(recordingConn)
		_, err := (&Client{Conn: server, Server: Server{Version: version}}).Call(t.Context(), rpc.Header{}, configentry.PutMethod.Name, encoded(t, put))
		if strings.Contains(server.sent, "MaxRequestHeadersKB") != supported || (err == nil) != supported {
			t.Errorf("%s: sent %q, %v", version, server.sent, err)
		}
	}
}

// A recordingConn retains the arguments of the last RPC, and replies with true.
type recordingConn struct{ sent string }

func (c *recordingConn) Call(_ context.Context, _ string, args []byte) ([]byte, error) {
	c.sent = string(args)
	return wire.Encode(true)
}

func TestStreamedInstanceWithoutPort(t *testing.T) {
	with := func(id string, change func(*catalog.Instance)) *catalog.Entry {
		e := instance(id)
		change(e.Service)
		return e
	}
	plain := func(id string) *catalog.Entry { return with(id, func(i *catalog.Instance) { i.Port = 80 }) }
	for name, tc := range map[string]struct {
		version string
		update  HealthUpdate
		want    string // the result if the events are used; "" for blocking queries
	}{
		"may have named ports": {"1.22.0", HealthUpdate{Entry: instance("b")}, ""},
		"older server":         {"1.21.4", HealthUpdate{Entry: instance("b")}, "a b"},
		"with a port":          {"2.1.1", HealthUpdate{Entry: plain("b")}, "a b"},
		"with a socket":        {"2.1.1", HealthUpdate{Entry: with("b", func(i *catalog.Instance) { i.SocketPath = "/run/b" })}, "a b"},
		"deregistered":         {"2.1.1", gone("b"), "a"},
	} {
		withHealthServer(t, name, func(s *healthServer) {
			s.set(plain("a"))
			s.follow(tc.version, catalog.ServiceHealth{})
			s.expect("a", true, 1)
			s.set(plain("a"), with("b", func(i *catalog.Instance) { i.Ports = namedPorts() }))
			s.publish(11, tc.update)
			if tc.want != "" {
				s.expect(tc.want, true, 1)
			} else {
				s.expect("a b", false, 2)
			}
		})
	}
	withHealthServer(t, "in the snapshot", func(s *healthServer) {
		s.follow("2.1.1", catalog.ServiceHealth{})
		s.expect("a b", false, 1)
	})
}
