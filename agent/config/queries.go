package config

import "time"

// Queries configures blocking queries, session TTLs and the agent cache.
type Queries struct {
	DefaultTime       time.Duration `config:"default_query_time" debug:"DefaultQueryTime"`       // default wait time of a blocking query
	MaxTime           time.Duration `config:"max_query_time" debug:"MaxQueryTime"`               // maximum wait time of a blocking query
	DiscoveryMaxStale time.Duration `config:"discovery_max_stale" debug:"DiscoveryMaxStale"`     // maximum staleness of service discovery results; 0 reads from the leader
	SessionTTLMin     time.Duration `config:"session_ttl_min" debug:"SessionTTLMin"`             // minimum session TTL
	Streaming         bool          `config:"use_streaming_backend" debug:"UseStreamingBackend"` // ignored; identical blocking queries always share results
	RPC               RPC           `config:"rpc"`
	Cache             Cache         `config:"cache"`
}

// RPC configures the protocols that servers offer to client agents.
type RPC struct {
	EnableConsulProtocol bool `config:"enable_consul_protocol" debug:"RPCConfigEnableConsulProtocol"` // serve Consul client agents on the server port
	EnableStreaming      bool `config:"enable_streaming" debug:"RPCConfigEnableStreaming"`            // ignored; identical blocking queries always share results
}

// Cache holds Consul's agent cache keys.
type Cache struct {
	MaxBurst int     `config:"entry_fetch_max_burst" debug:"CacheEntryFetchMaxBurst"` // burst size for refreshing a cache entry
	Rate     float64 `config:"entry_fetch_rate" debug:"CacheEntryFetchRate"`          // refreshes per second for each cache entry; -1 means no limit
}

func defaultQueries() Queries {
	return Queries{
		DefaultTime: 5 * time.Minute, MaxTime: 10 * time.Minute, SessionTTLMin: 10 * time.Second, Streaming: true,
		RPC: RPC{EnableConsulProtocol: true, EnableStreaming: true}, Cache: Cache{MaxBurst: 2, Rate: -1},
	}
}

func (q *Queries) check(r *report) {
	atLeast(r, "cache.entry_fetch_max_burst", q.Cache.MaxBurst, 0)
}
