package discoverychain

import "lictor/internal/rpc"

// Subject returns the service; see rpc.Subject.
func (r Request) Subject() rpc.Subject { return rpc.Subject{Service: r.Service} }
