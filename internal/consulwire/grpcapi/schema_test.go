package grpcapi

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/catalog"
)

// schema describes the messages independently of the encoders, as NUMBER:NAME[:TYPE]. The default type is string. A type
// that starts with * is repeated, and one that starts with = is a map entry.
var schema = map[string]string{
	"event":  "1:Index:int 2:End:bool 3:Reset:bool 4:Batch:batch 10:Update:update",
	"batch":  "1:Events:*event",
	"update": "1:Deregister:bool 2:Entry:entry",
	"entry":  "1:Node:node 2:Service:service 3:Checks:*check",
	"node":   "1:ID 2:Node 3:Address 4:Datacenter 5:TaggedAddresses:=pair 6:Meta:=pair 7:Raft:indexes 10:Locality:locality",
	"service": `1:Kind 2:ID 3:Service 4:Tags:* 5:Address 6:Meta:=pair 7:Port:int 8:Weights:weights 9:EnableTagOverride:bool
		11:Proxy:proxy 12:Connect:connect 14:Raft:indexes 15:TaggedAddresses:=tagged 16:Empty:empty 17:SocketPath 19:Locality:locality`,
	"check": `1:Node 2:CheckID 3:Name 4:Status 5:Notes 6:Output 7:ServiceID 8:ServiceName 9:ServiceTags:* 10:Definition:definition
		11:Raft:indexes 12:Type 13:Empty:empty 14:ExposedPort:int 15:Interval 16:Timeout`,
	"definition": `1:HTTP 2:TLSSkipVerify:bool 3:Header:=header 4:Method 5:TCP 6:Interval:duration 7:Timeout:duration
		8:DeregisterCriticalServiceAfter:duration 9:OutputMaxSize:int 10:ScriptArgs:* 11:DockerContainerID 12:Shell 13:GRPC
		14:GRPCUseTLS:bool 15:AliasNode 16:AliasService 17:TTL:duration 18:Body 19:TLSServerName 20:H2PING 21:H2PingUseTLS:bool
		22:DisableRedirects:bool 23:UDP 24:OSService 25:TCPUseTLS:bool`,
	"proxy": `1:DestinationServiceName 2:DestinationServiceID 3:LocalServiceAddress 4:LocalServicePort:int 5:Config:struct
		6:Upstreams:*upstream 7:MeshGateway:gateway 8:Expose:expose 9:Mode 10:TransparentProxy:transparent
		11:LocalServiceSocketPath 12:EnvoyExtensions:*extension 13:AccessLogs:logs`,
	"upstream": `1:DestinationType 3:DestinationName 4:Datacenter 5:LocalBindAddress 6:LocalBindPort:int 7:Config:struct
		8:MeshGateway:gateway 10:LocalBindSocketPath 11:LocalBindSocketMode 13:DestinationPeer`,
	"expose":      "1:Checks:bool 2:Paths:*path",
	"path":        "1:ListenerPort:int 2:Path 3:LocalPathPort:int 4:Protocol",
	"transparent": "1:OutboundListenerPort:int 2:DialedDirectly:bool",
	"extension":   "1:Name 2:Required:bool 3:Arguments:struct",
	"logs":        "1:Enabled:bool 2:DisableListenerLogs:bool 3:Type 4:Path 5:JSONFormat 6:TextFormat",
	"gateway":     "1:Mode",
	"weights":     "1:Passing:int 2:Warning:int",
	"connect":     "1:Native:bool",
	"indexes":     "1:CreateIndex:int 2:ModifyIndex:int",
	"locality":    "1:Region 2:Zone",
	"pair":        "1:Key 2:Value",
	"tagged":      "1:Key 2:Value:address",
	"address":     "1:Address 2:Port:int",
	"header":      "1:Key 2:Value:values",
	"values":      "1:Values:*",
}

type tree = map[string]any

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// parse decodes a message by the schema. It keeps empty nested messages and rejects unknown fields.
func parse(t *testing.T, kind string, m []byte) tree {
	out := tree{}
	for len(m) > 0 {
		n, _, size := protowire.ConsumeField(m)
		_, _, tagSize := protowire.ConsumeTag(m)
		var name, of string
		for field := range strings.FieldsSeq(schema[kind]) {
			if rest, ok := strings.CutPrefix(field, strconv.Itoa(int(n))+":"); ok {
				name, of, _ = strings.Cut(rest, ":")
			}
		}
		if size < 0 || name == "" {
			t.Fatalf("%s: field %d is malformed or unknown", kind, n)
		}
		v := parseValue(t, strings.TrimLeft(of, "*="), m[tagSize:size])
		switch m = m[size:]; {
		case strings.HasPrefix(of, "*"):
			list, _ := out[name].([]any)
			out[name] = append(list, v)
		case strings.HasPrefix(of, "="):
			if out[name] == nil {
				out[name] = tree{}
			}
			out[name].(tree)[v.(tree)["Key"].(string)] = v.(tree)["Value"]
		case of == "indexes":
			out["CreateIndex"], out["ModifyIndex"] = v.(tree)["CreateIndex"], v.(tree)["ModifyIndex"]
		default:
			out[name] = v
		}
	}
	return out
}

func parseValue(t *testing.T, kind string, value []byte) any {
	number, _ := protowire.ConsumeVarint(value)
	content, _ := protowire.ConsumeBytes(value)
	switch kind {
	case "":
		if !utf8.Valid(content) {
			t.Fatalf("invalid UTF-8 in %q", content)
		}
		return string(content)
	case "int":
		return number
	case "bool":
		return number == 1
	case "duration":
		d := new(durationpb.Duration)
		return must(d, proto.Unmarshal(content, d)).AsDuration()
	case "struct":
		s := new(structpb.Struct)
		return must(s, proto.Unmarshal(content, s)).AsMap()
	case "values":
		return parse(t, kind, content)["Values"]
	}
	return parse(t, kind, content)
}

type event struct {
	Index      uint64
	End, Reset bool
	Batch      struct{ Events []*event }
	Update     *struct {
		Deregister bool
		Entry      *catalog.Entry
	}
}

func parseEvent(t *testing.T, m message) *event {
	e := new(event)
	return must(e, json.Unmarshal(must(json.Marshal(parse(t, "event", m))), e))
}

// A clientView materializes events as a client does.
type clientView map[string]*catalog.Entry

func instanceID(e *catalog.Entry) string { return e.Node.Node + "/" + e.Service.ID }

func (v clientView) apply(e *event) {
	switch u := e.Update; {
	case e.Reset:
		clear(v)
	case u != nil && u.Deregister:
		delete(v, instanceID(u.Entry))
	case u != nil:
		v[instanceID(u.Entry)] = u.Entry
	}
	for _, inner := range e.Batch.Events {
		v.apply(inner)
	}
}
