package bulkkv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"

	"golang.org/x/sync/errgroup"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/txn"
	"lictor/kv"
)

// parallelReads limits the requests that Read has in flight.
const parallelReads = 4

// Read returns those of the keys that exist, and adds each key that it has read to progress. It fails if the token cannot read one.
func Read(ctx context.Context, cl *apiclient.Client, keys []string, progress *cli.Progress) (map[string]*kv.Entry, error) {
	ops := make([]Op, len(keys))
	for i, key := range keys {
		ops[i] = Op{Verb: txn.GetOrEmpty, Key: key}
	}
	var mu sync.Mutex // guards found
	found := make(map[string]*kv.Entry, len(keys))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for _, batch := range Batches(ops) {
		group.Go(func() error {
			entries, err := readBatch(ctx, cl, batch)
			progress.Add(len(batch))
			mu.Lock()
			defer mu.Unlock()
			for _, e := range entries {
				if e != nil && e.ModifyIndex != 0 {
					found[e.Key] = e
				}
			}
			return err
		})
	}
	return found, group.Wait()
}

// readBatch returns an entry for each operation. That of a missing key is nil or has no index.
// A refused or incomplete transaction is repeated key by key: Consul silently drops the keys that ACLs hide, and its older versions
// lack the verb.
func readBatch(ctx context.Context, cl *apiclient.Client, batch []Op) ([]*kv.Entry, error) {
	var response struct{ Results []struct{ KV *kv.Entry } }
	err := transact(ctx, cl, batch, &response)
	if _, responded := errors.AsType[*apiclient.Status](err); err != nil && !responded {
		return nil, err
	}
	entries := make([]*kv.Entry, len(batch))
	for i, op := range batch {
		if len(response.Results) == len(batch) {
			entries[i] = response.Results[i].KV
			continue
		}
		entries[i], err = Get(ctx, cl, op.Key)
		if err != nil {
			return nil, fmt.Errorf("key %q: %w", op.Key, err)
		}
	}
	return entries, nil
}

// Get returns the entry of a key, or nil if it does not exist.
func Get(ctx context.Context, cl *apiclient.Client, key string) (*kv.Entry, error) {
	var entries []*kv.Entry
	err := cl.Get(ctx, "/v1/kv/"+key, nil, &entries)
	switch {
	case apiclient.NotFound(err):
		return nil, nil
	case err != nil || len(entries) == 0:
		return nil, err
	}
	return entries[0], nil
}

// Download returns the entries under a prefix that the token can read, and shows its progress.
func Download(ctx context.Context, c *cli.Console, cl *apiclient.Client, prefix string) ([]kv.Entry, error) {
	progress := c.StartProgress(cli.Phase{Label: "Downloading keys", Unit: cli.Bytes})
	defer progress.Stop()
	r := apiclient.Request{Method: http.MethodGet, Path: "/v1/kv/" + prefix, Query: url.Values{"recurse": {""}}}
	res, err := cl.Do(ctx, r)
	if apiclient.NotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	var entries []kv.Entry
	if err := json.NewDecoder(progress.Reader(res.Body, cli.Phase{Label: "Decoding keys"})).Decode(&entries); err != nil {
		return nil, fmt.Errorf("invalid response from %s: %w", r.Path, err)
	}
	return entries, nil
}
