package consulrpc

import "testing"

func TestTransportReplaysRecordedRead(t *testing.T) {
	s := Start(t, ACLs)
	s.HTTP("PUT", "/v1/kv/app/a?flags=42", "alpha")
	recorded := Load(t, "transport")[0]
	args := recorded.Args().(Map)
	args["Token"] = ManagementToken
	recorded.RequestRaw = Request(recorded.Method, args)
	s.Replay(recorded)
}
