package quota

//go:generate go tool msgp -o account_gen.go -tests=false -io=false

// A Size is an amount of keys or service instances. Instances have no bytes.
type Size struct{ Count, Bytes int64 }

// An Account is the replicated usage of one KV or service quota.
type Account struct {
	Quota      string
	Prefix     string
	ReportOnly bool
	Limit      Size
	Used       Size
	Reported   int64 // commands that exceeded the limit in report mode since the quota was set
	Tombstones int64 `msg:"Tombstones,omitempty"` // the TombstoneSize of the deleted keys; 0 before kv.StartBounds
}
