package kv

import (
	"context"
	"log/slog"
	"time"

	"lictor/internal/expiry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv/revision"
)

//msgp:ignore Expiry
//go:generate go tool msgp -o expiry_gen.go -tests=false -io=false

// MinTTL and MaxTTL are the limits for the TTL of a key.
const (
	MinTTL = time.Second
	MaxTTL = 24 * time.Hour
)

// maxTTLText limits the text of a TTL, which is stored as it is and counts against no quota.
const maxTTLText = 64

// hasTTLKey is the key under which the "ttl" index lists all entries that have a TTL.
const hasTTLKey = "ttl\x00"

// ErrTTL returns the error for an invalid TTL.
func ErrTTL(text string) error {
	return rpc.Errorf(rpc.Invalid, "Invalid ttl %q: it must be a duration from %s to %s, such as \"30s\"", text, "1s", "24h")
}

// CheckTTL validates the TTL of a key. The empty string is valid and means no TTL.
func CheckTTL(text string) error {
	if text == "" {
		return nil
	}
	if d, err := time.ParseDuration(text); err != nil || d < MinTTL || d > MaxTTL || len(text) > maxTTLText {
		return ErrTTL(text)
	}
	return nil
}

// ttl returns the entry's TTL, or 0 if it has none.
func (e *Entry) ttl() time.Duration {
	d, _ := time.ParseDuration(e.TTL) // validated before it was stored
	return d
}

// Expired identifies an expired entry by its key and the ModifyIndex that it had when its TTL ran out.
type Expired struct {
	Key   string
	Index uint64
}

// Expire is the command that removes expired entries. It skips entries that have been written again in the meantime.
type Expire struct {
	Keys []Expired `msg:"Keys,allownil"`
}

// Apply returns no result.
func (x *Expire) Apply(tx *state.Tx) (any, error) {
	for _, k := range x.Keys {
		if e := Entries.Get(tx, k.Key); e != nil && e.TTL != "" && e.ModifyIndex == k.Index {
			Remove(tx, k.Key)
			revision.SetOp(tx, k.Key, revision.OpExpire)
		}
	}
	return nil, nil
}

// Expiry deletes keys whose TTL has run out. Deadlines exist only in the leader's memory: a new leader or an outage restarts every TTL,
// so a key may expire late but never early. A nil *Expiry ignores TTLs.
type Expiry struct {
	log    state.Log
	logger *slog.Logger
	queue  *expiry.Queue
}

// NewExpiry returns an Expiry that is idle until Run is called.
func NewExpiry(log state.Log, logger *slog.Logger) *Expiry {
	e := &Expiry{log: log, logger: logger}
	e.queue = expiry.New(expiry.Hooks{Load: e.load, Confirm: expiry.Leadership(log), Due: e.due, Expire: e.expire}, logger.With("ttls", "keys"))
	return e
}

// Run expires keys until ctx is done. Only the leader calls it.
func (e *Expiry) Run(ctx context.Context) { e.queue.Run(ctx) }

// load schedules the entries that have no deadline for their current ModifyIndex.
func (e *Expiry) load() {
	for row := range Entries.Each(e.log.DB().ReadUnwatched(), "ttl", hasTTLKey) {
		e.queue.Add(expiry.Item{Name: row.Key, Version: row.ModifyIndex}, row.ttl())
	}
}

// Reset restarts the TTL of a key, if it has one. Call it after writing the key.
func (e *Expiry) Reset(key string) {
	if e == nil {
		return
	}
	if row := Entries.Get(e.log.DB().ReadUnwatched(), key); row != nil && row.TTL != "" {
		e.queue.Set(expiry.Item{Name: key, Version: row.ModifyIndex}, row.ttl())
	}
}

// due reports whether a key is unchanged since its deadline was set. It reschedules a key that has changed.
func (e *Expiry) due(i expiry.Item) bool {
	row := Entries.Get(e.log.DB().ReadUnwatched(), i.Name)
	if row == nil || row.TTL == "" {
		return false
	}
	if row.ModifyIndex != i.Version {
		e.queue.Set(expiry.Item{Name: i.Name, Version: row.ModifyIndex}, row.ttl())
		return false
	}
	return true
}

func (e *Expiry) expire(ctx context.Context, items []expiry.Item) error {
	cmd := &Expire{}
	for _, i := range items {
		cmd.Keys = append(cmd.Keys, Expired{i.Name, i.Version})
	}
	_, err := e.log.Apply(ctx, cmd)
	if err != nil && ctx.Err() == nil {
		e.logger.Warn("failed to delete expired keys", "keys", len(items), "error", err)
	}
	return err
}
