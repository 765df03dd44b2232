package consulwire

import "errors"

// A ServerError is the error text in a Consul server's reply.
type ServerError string

func (e ServerError) Error() string { return string(e) }

// ErrStreamingDisabled means that the server has no streaming backend, as with rpc.enable_streaming = false.
var ErrStreamingDisabled = errors.New("the Consul server does not support streaming")
