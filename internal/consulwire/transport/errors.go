package transport

import (
	"lictor/internal/rpc"
)

// noLeader in an error makes a Consul client send the RPC again, even a write.
const noLeader = "No cluster leader"

var (
	errDraining      = rpc.Errorf(rpc.NoLeader, noLeader+" (this server is closing the connection)")
	errNoCertificate = rpc.Errorf(rpc.PermissionDenied, "Permission denied: this RPC requires a client certificate")
)

// errorText returns the text that makes a Consul client handle err correctly.
func errorText(err error, write bool) string {
	if !write && rpc.CodeOf(err) == rpc.Unreachable {
		return noLeader + " (" + err.Error() + ")"
	}
	return err.Error()
}
