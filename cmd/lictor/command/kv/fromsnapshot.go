package kv

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/client"
	"lictor/internal/rpc"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/kv"
	"lictor/kv/history"
)

// planFromSnapshot returns the changes that make a prefix equal to the same prefix in a snapshot archive.
func planFromSnapshot(ctx context.Context, cl *client.Client, prefix, path string) (*history.Plan, error) {
	saved, index, err := readSavedKeys(path, prefix)
	if err != nil {
		return nil, cli.Failf("Error reading snapshot %s: %w", path, err)
	}
	current, filtered, err := readEntries(ctx, cl, prefix, "")
	if err != nil {
		return nil, cli.Failf("Error reading the current keys: %w", err)
	}
	if filtered {
		return nil, cli.Failf("Error! ACLs hide some keys under the prefix: use a token that can read and write all of them")
	}
	plan := &history.Plan{Index: index}
	set := func(e *kv.Entry, modifyIndex uint64) {
		plan.Changes = append(plan.Changes, history.Change{Key: e.Key, Action: history.ActionSet, ModifyIndex: modifyIndex, Value: e.Value, Flags: e.Flags, TTL: e.TTL})
	}
	for _, e := range current {
		switch was := saved[e.Key]; {
		case was == nil:
			plan.Changes = append(plan.Changes, history.Change{Key: e.Key, Action: history.ActionDelete, ModifyIndex: e.ModifyIndex, Locked: e.Session != ""})
		case was.Flags != e.Flags || was.TTL != e.TTL || !bytes.Equal(was.Value, e.Value):
			set(was, e.ModifyIndex)
		}
		delete(saved, e.Key)
	}
	for _, was := range saved {
		if utf8.ValidString(was.Key) { // JSON would turn any other name into that of a different key
			set(was, 0)
		} else {
			plan.Unreachable = append(plan.Unreachable, was.Key)
		}
	}
	slices.SortFunc(plan.Changes, func(a, b history.Change) int { return cmp.Compare(a.Key, b.Key) })
	return plan, nil
}

// readSavedKeys returns the entries under a prefix in a Lictor or Consul snapshot, and its index, after verifying its checksums.
func readSavedKeys(path, prefix string) (map[string]*kv.Entry, uint64, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer file.Close()
	saved := map[string]*kv.Entry{}
	keep := func(e *kv.Entry) {
		if strings.HasPrefix(e.Key, prefix) {
			saved[e.Key] = e
		}
	}
	meta, err := snapshot.Read(file, func(state io.Reader) error {
		buffered := bufio.NewReader(state)
		if head, _ := buffered.Peek(16); consulsnap.HasHeader(head) {
			return readConsulKeys(buffered, keep)
		}
		return snapshot.ReadRows(buffered, func(table string, row []byte) error {
			if table != kv.Entries.Name() {
				return nil
			}
			e := new(kv.Entry)
			err := rpc.Decode(row, e)
			keep(e)
			return err
		})
	})
	return saved, meta.Index, err
}

func readConsulKeys(state io.Reader, keep func(*kv.Entry)) error {
	in, err := consulsnap.NewReader(state)
	for err == nil {
		var row *consulsnap.Row
		if row, err = in.Next(); err != nil || row.Kind != consulsnap.KVS {
			continue
		}
		var f consulsnap.Fields
		f, err = row.Fields()
		if err == nil && f.OtherTenancy() == "" {
			keep(&kv.Entry{Key: f.String("Key"), Flags: f.Uint("Flags"), Value: []byte(f.String("Value"))})
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
