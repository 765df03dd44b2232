package apply

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"lictor/cmd/lictor/bulkkv"
	"lictor/cmd/lictor/cli"
	"lictor/internal/txn"
	"lictor/kv"
)

// planKeys adds the changes of the folder's keys and of the obsolete ones.
func (r *run) planKeys(ctx context.Context, p *plan, f *folder, obsolete []string) error {
	keys := slices.Concat(p.named.Keys, obsolete)
	r.progress.Begin(cli.Phase{Label: "Reading keys", Unit: cli.Items, Total: int64(len(keys))})
	stored, err := bulkkv.Read(ctx, r.client, keys, r.progress)
	if err != nil {
		return fmt.Errorf("Error reading the keys: %w", err)
	}
	var live []error
	for _, key := range keys {
		value, wanted := f.keys[key]
		old := stored[key]
		c := keyChange(key, old, value, wanted)
		if c == nil {
			continue
		}
		if reason := liveReason(old); reason != "" {
			live = append(live, fmt.Errorf("Cannot %s %s: %s, so it belongs to a running process", c.Action, c.label(), reason))
		}
		if r.showValues {
			c.Diff = diff(cmp.Or(old, new(kv.Entry)).Value, value)
		}
		p.keys = append(p.keys, c)
	}
	p.keys = inWriteOrder(p.keys)
	p.keyTransactions = len(bulkkv.Batches(keyOps(p.keys)))
	p.warnOfKeys()
	return errors.Join(live...)
}

// keyChange returns nil if the key needs no change. old is nil if it does not exist.
func keyChange(key string, old *kv.Entry, value []byte, wanted bool) *change {
	c := &change{Type: typeKey, Name: key}
	switch {
	case old == nil && wanted:
		c.Action, c.op = actionCreate, bulkkv.Op{Verb: txn.CAS, Key: key, Value: value}
	case old != nil && !wanted:
		c.Action, c.op = actionDelete, bulkkv.Op{Verb: txn.DeleteCAS, Key: key, Index: old.ModifyIndex}
	case old != nil && !bytes.Equal(old.Value, value):
		c.Action, c.op = actionUpdate, bulkkv.Op{Verb: txn.CAS, Key: key, Value: value, Flags: old.Flags, Index: old.ModifyIndex}
	default:
		return nil
	}
	return c
}

// liveReason says why a key, which may be nil, is not configuration. It returns "" if it may be.
func liveReason(e *kv.Entry) string {
	switch {
	case e != nil && e.Session != "":
		return "it has a lock"
	case e != nil && e.TTL != "":
		return "it has a TTL"
	}
	return ""
}

// inWriteOrder moves the values that fit in no transaction to the front, so that the other batches stay full. Those that the
// servers probably refuse come first of all, before anything has changed.
func inWriteOrder(changes []*change) []*change {
	var oversized, alone, others []*change
	for _, c := range changes {
		switch {
		case len(c.op.Value) > bulkkv.MaxBytes:
			oversized = append(oversized, c)
		case c.op.Alone():
			alone = append(alone, c)
		default:
			others = append(others, c)
		}
	}
	return slices.Concat(oversized, alone, others)
}

func keyOps(changes []*change) []bulkkv.Op {
	ops := make([]bulkkv.Op, len(changes))
	for i, c := range changes {
		ops[i] = c.op
	}
	return ops
}

func (p *plan) warnOfKeys() {
	var oversized, withNewline []string
	for _, c := range p.keys {
		value := c.op.Value
		if len(value) > bulkkv.MaxBytes {
			oversized = append(oversized, c.Name)
		}
		if len(value) > 0 && bytes.IndexByte(value, '\n') == len(value)-1 && !cli.IsBinary(value) {
			withNewline = append(withNewline, c.Name)
		}
	}
	if len(oversized) > 0 {
		p.warnf("these values exceed the default of limits.kv_max_value_size: %s", cli.QuoteNames(oversized))
	}
	if len(withNewline) > 0 {
		p.warnf("these one-line values end with a newline, which applications receive too: %s", cli.QuoteNames(withNewline))
	}
	if p.keyTransactions > 1 {
		p.warnf("the keys need %d transactions, so applications can see a mix of old and new values", p.keyTransactions)
	}
}

// writeKeys applies the changes of keys, and corrects the number of transactions if it splits one.
func (r *run) writeKeys(ctx context.Context, p *plan) error {
	remaining := p.keys
	warned := false
	w := bulkkv.Writer{Client: r.client}
	w.OnWrite = func(ops []bulkkv.Op) {
		r.markDone(remaining[:len(ops)]...)
		remaining = remaining[len(ops):]
	}
	w.OnSplit = func() {
		p.keyTransactions++
		if !warned {
			r.warn("the agent refused a transaction as too large, so it is split, and applications can see a mix of old and new values")
		}
		warned = true
	}
	for _, batch := range bulkkv.Batches(keyOps(p.keys)) {
		if _, err := w.Write(ctx, batch); err != nil {
			return fmt.Errorf("Error writing the keys: %w", err)
		}
	}
	return nil
}
