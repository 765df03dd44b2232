package consulrpc

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	grpcAccessor = "aaaaaaaa-2222-2222-2222-222222222222"
	grpcToken    = "bbbbbbbb-2222-2222-2222-222222222222"
	grpcUnknown  = "99999999-9999-9999-9999-999999999999"
)

type grpcClient struct {
	t    *testing.T
	ctx  context.Context
	conn *grpc.ClientConn
}

func dialGRPC(t *testing.T, s *Server) *grpcClient {
	return dialGRPCWith(t, func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", s.Addr) })
}

func dialGRPCWith(t *testing.T, dial func(context.Context) (net.Conn, error)) *grpcClient {
	conn, err := grpc.NewClient("passthrough:///127.0.0.1", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			conn, err := dial(ctx)
			if err == nil {
				_, err = conn.Write([]byte{8})
			}
			return conn, err
		}))
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(func() { cancel(); conn.Close() })
	return &grpcClient{t, ctx, conn}
}

func grpcField(n protowire.Number, value string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, n, protowire.BytesType), value))
}

func grpcMessage(encoded string) *emptypb.Empty {
	m := new(emptypb.Empty)
	m.ProtoReflect().SetUnknown([]byte(encoded))
	return m
}

// subscribe opens a health subscription for the service web.
func (c *grpcClient) subscribe(token, datacenter string) grpc.ClientStream {
	return c.subscribeTo(healthTopic, token, datacenter)
}

// The encoded topic field of a subscription.
const healthTopic, connectTopic = "\x08\x01", "\x08\x02"

func (c *grpcClient) subscribeTo(topic, token, datacenter string) grpc.ClientStream {
	stream, err := c.conn.NewStream(c.ctx, &grpc.StreamDesc{ServerStreams: true}, "/subscribe.StateChangeSubscription/Subscribe")
	must(c.t, err)
	must(c.t, stream.SendMsg(grpcMessage(topic+grpcField(3, token)+grpcField(5, datacenter)+grpcField(10, grpcField(1, "web")))))
	return stream
}

// expect reads one event of the given kind, whose index must be above after, and returns that index.
func (c *grpcClient) expect(stream grpc.ClientStream, want string, after uint64) uint64 {
	c.t.Helper()
	var m emptypb.Empty
	must(c.t, stream.RecvMsg(&m))
	raw := m.ProtoReflect().GetUnknown()
	index, size := protowire.ConsumeVarint(raw[1:])
	field, _, _ := protowire.ConsumeTag(raw[1+size:])
	got := map[protowire.Number]string{2: "end of snapshot", 10: "register"}[field]
	if update, _ := protowire.ConsumeBytes(raw[2+size:]); strings.HasPrefix(string(update), "\x08\x01") {
		got = "deregister"
	}
	if got != want || index <= after {
		c.t.Fatalf("got %q at index %d, want %q after index %d", got, index, want, after)
	}
	return index
}

func (c *grpcClient) wantStatus(err error, code codes.Code, text string) {
	c.t.Helper()
	if s := status.Convert(err); s.Code() != code || !strings.Contains(s.Message(), text) {
		c.t.Errorf("got %v, want status %v with %q", err, code, text)
	}
}

const grpcRegistration = `{"Node":"ext","Address":"127.0.0.1","Service":{"Service":"web"}}`

func TestGRPCSubscriptionFollowsACLs(t *testing.T) {
	s := Start(t, ACLs)
	c := dialGRPC(t, s)
	s.HTTP("PUT", "/v1/catalog/register", grpcRegistration)
	c.wantStatus(c.subscribe(grpcUnknown, "dc1").RecvMsg(new(emptypb.Empty)), codes.Unknown, "ACL not found")
	c.expect(c.subscribe("", "dc1"), "end of snapshot", 0)

	s.HTTP("PUT", "/v1/acl/token", fmt.Sprintf(`{"AccessorID":%q,"SecretID":%q}`, grpcAccessor, grpcToken))
	stream := c.subscribe(grpcToken, "dc1")
	index := c.expect(stream, "end of snapshot", 0)
	s.HTTP("PUT", "/v1/acl/token/"+grpcAccessor, `{"ServiceIdentities":[{"ServiceName":"web"}]}`)
	index = c.expect(stream, "register", index)
	s.HTTP("PUT", "/v1/acl/token/"+grpcAccessor, `{}`)
	c.expect(stream, "deregister", index)
	s.HTTP("DELETE", "/v1/acl/token/"+grpcAccessor, "")
	c.wantStatus(stream.RecvMsg(new(emptypb.Empty)), codes.Aborted, "ACL change occurred")
}

func TestGRPCSubscriptionSurvivesRestore(t *testing.T) {
	s := Start(t)
	c := dialGRPC(t, s)
	snapshot := s.HTTP("GET", "/v1/snapshot", "")
	stream := c.subscribe("", "dc1")
	index := c.expect(stream, "end of snapshot", 0)
	s.HTTP("PUT", "/v1/catalog/register", grpcRegistration)
	index = c.expect(stream, "register", index)
	s.HTTP("PUT", "/v1/snapshot", snapshot)
	c.expect(stream, "deregister", index)
}

func TestGRPCSubscriptionToAnotherDatacenter(t *testing.T) {
	s, remote := Start(t), Start(t, `datacenter = "dc2"`)
	var members []struct{ Port int }
	must(t, json.Unmarshal([]byte(remote.HTTP("GET", "/v1/agent/members?wan=1", "")), &members))
	s.HTTP("PUT", fmt.Sprintf("/v1/agent/join/127.0.0.1:%d?wan=1", members[0].Port), "")
	Eventually(t, "dc2 is reachable", func() bool {
		code, _ := s.TryHTTP("", "GET", "/v1/catalog/nodes?dc=dc2", "")
		return code == 200
	})
	s.HTTP("PUT", "/v1/catalog/register", grpcRegistration)
	c := dialGRPC(t, s)
	stream := c.subscribe("", "dc2")
	index := c.expect(stream, "end of snapshot", 0)
	remote.HTTP("PUT", "/v1/catalog/register", grpcRegistration)
	c.expect(stream, "register", index)
}

func TestGRPCUnaryCallsCheckACLs(t *testing.T) {
	c := dialGRPC(t, Start(t, ACLs))
	for method, permission := range map[string]string{
		"peering.PeeringService/PeeringList":                         "peering:read",
		"peering.PeeringService/PeeringRead":                         "peering:read",
		"peering.PeeringService/TrustBundleListByService":            "service:write",
		"configentry.ConfigEntryService/GetResolvedExportedServices": "mesh:read",
		"operator.OperatorService/TransferLeader":                    "operator:write",
	} {
		call := func(token string) error {
			ctx := metadata.AppendToOutgoingContext(c.ctx, "x-consul-token", token)
			return c.conn.Invoke(ctx, "/hashicorp.consul.internal."+method, grpcMessage(grpcField(1, "web")), new(emptypb.Empty))
		}
		c.wantStatus(call(""), codes.Unknown, "Permission denied: anonymous token lacks permission '"+permission+"'")
		c.wantStatus(call(grpcUnknown), codes.Unknown, "ACL not found")
		if err := call(ManagementToken); permission == "operator:write" {
			c.wantStatus(err, codes.Unknown, `id "web" was not found`)
		} else {
			must(t, err)
		}
	}
}

func TestGRPCConnectSubscriptionFilters(t *testing.T) {
	s := Start(t, ACLs)
	c := dialGRPC(t, s)
	s.HTTP("PUT", "/v1/catalog/register", `{"Node":"ext","Address":"127.0.0.1",
		"Service":{"Kind":"connect-proxy","Service":"proxy","Port":1,"Proxy":{"DestinationServiceName":"web"}}}`)
	s.HTTP("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name":"proxy","Rules":%q}`, `service "proxy" { policy = "read" } node "ext" { policy = "read" }`))
	s.HTTP("PUT", "/v1/acl/token", fmt.Sprintf(`{"AccessorID":%q,"SecretID":%q,"Policies":[{"Name":"proxy"}]}`, grpcAccessor, grpcToken))
	stream := c.subscribeTo(connectTopic, grpcToken, "dc1")
	index := c.expect(stream, "end of snapshot", 0)
	_, err := s.Call("Health.ServiceNodes", Map{"Token": grpcToken, "ServiceName": "web", "Connect": true})
	assertTransportError(t, err, "Permission denied")
	s.HTTP("PUT", "/v1/acl/token/"+grpcAccessor, `{"ServiceIdentities":[{"ServiceName":"api"}]}`)
	c.expect(stream, "register", index)
}
