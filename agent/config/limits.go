package config

import "time"

// Limits configures rate, connection and size limits.
type Limits struct {
	HTTPMaxConns     int           `config:"http_max_conns_per_client" debug:"HTTPMaxConnsPerClient"` // maximum HTTP connections per client IP; 0 means no limit
	HTTPSHandshake   time.Duration `config:"https_handshake_timeout" debug:"HTTPSHandshakeTimeout"`   // HTTPS handshake timeout
	Requests         RequestLimits `config:"request_limits"`
	RPCClientTimeout time.Duration `config:"rpc_client_timeout" debug:"RPCClientTimeout"`           // RPC timeout, excluding the wait time of a blocking query
	RPCHandshake     time.Duration `config:"rpc_handshake_timeout" debug:"RPCHandshakeTimeout"`     // RPC connection handshake timeout
	RPCMaxBurst      int           `config:"rpc_max_burst" debug:"RPCMaxBurst"`                     // burst size for rpc_rate
	RPCMaxConns      int           `config:"rpc_max_conns_per_client" debug:"RPCMaxConnsPerClient"` // maximum RPC connections per client IP
	RPCRate          float64       `config:"rpc_rate" debug:"RPCRateLimit"`                         // rate limit for this agent's RPCs to servers, per second; -1 means no limit
	KVMaxValueSize   uint64        `config:"kv_max_value_size" debug:"KVMaxValueSize"`              // maximum KV value size, in bytes
	TxnMaxReqLen     uint64        `config:"txn_max_req_len" debug:"TxnMaxReqLen"`                  // maximum transaction size, in bytes; at least kv_max_value_size

	GRPCMaxConns int `config:"grpc_max_conns_per_client"` // maximum connections per client IP to both gRPC ports together; 0 means no limit

	HTTPMaxBodySize   int64 `config:"http_max_request_body_size"` // maximum size of an HTTP request body, in bytes
	RPCMaxHeaderBytes int   `config:"rpc_max_header_bytes"`       // maximum size of an RPC header, in bytes
}

// RequestLimits configures a server's RPC rate limits.
type RequestLimits struct {
	Mode      string  `config:"mode" debug:"RequestLimitsMode"`            // disabled, permissive (only logs) or enforcing
	ReadRate  float64 `config:"read_rate" debug:"RequestLimitsReadRate"`   // reads per second; -1 means no limit
	WriteRate float64 `config:"write_rate" debug:"RequestLimitsWriteRate"` // writes per second; -1 means no limit

	SourceReadRate  float64 `config:"source_read_rate" debug:"RequestLimitsSourceReadRate"`   // reads per second from one address; -1 means no limit
	SourceWriteRate float64 `config:"source_write_rate" debug:"RequestLimitsSourceWriteRate"` // writes per second from one address; -1 means no limit
}

// Sizes that are safe to replicate in one log entry.
const (
	defaultMaxValue = 512 << 10
	suggestedMax    = 1 << 20
)

func defaultLimits() Limits {
	return Limits{
		HTTPMaxConns: 200, HTTPSHandshake: 5 * time.Second, Requests: RequestLimits{Mode: "disabled", ReadRate: -1, WriteRate: -1, SourceReadRate: -1, SourceWriteRate: -1},
		RPCClientTimeout: time.Minute, RPCHandshake: 5 * time.Second, RPCMaxBurst: 1000, RPCMaxConns: 100, RPCRate: -1,
		KVMaxValueSize: defaultMaxValue, TxnMaxReqLen: defaultMaxValue,
	}
}

func (l *Limits) check(r *report) {
	r.oneOf("limits.request_limits.mode", l.Requests.Mode, "disabled", "permissive", "enforcing")
	if l.KVMaxValueSize > suggestedMax {
		r.warn("limits.kv_max_value_size is above 1 MiB: large values delay Raft heartbeats")
	}
	l.TxnMaxReqLen = max(l.TxnMaxReqLen, l.KVMaxValueSize)
}
