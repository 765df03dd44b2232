package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"lictor/cmd/lictor/client"
	"lictor/internal/keypath"
	"lictor/internal/textfile"
)

// exportedEntry is an entry in the format of kv export and kv import.
type exportedEntry struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value string `json:"value"` // in base64
	TTL   string `json:"ttl,omitempty"`
}

func newKVExport(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) > 1 {
			return failf("Too many arguments (expected 1, got %d)", len(args))
		}
		cl, err := cn.client()
		if err != nil {
			return err
		}
		prefix, err := resolveKey(ctx, cl, strings.TrimPrefix(strings.Join(args, ""), "/"), true)
		if err != nil {
			return err
		}
		entries, err := readTree(ctx, cl, prefix)
		if err != nil {
			return err
		}
		exported := make([]exportedEntry, len(entries))
		for i, e := range entries {
			exported[i] = exportedEntry{Key: e.Key, Flags: e.Flags, Value: base64.StdEncoding.EncodeToString(e.Value), TTL: e.TTL}
		}
		text, err := json.MarshalIndent(exported, "", "\t")
		if err != nil {
			return err
		}
		c.printf("%s\n", text)
		return nil
	}
}

func newKVImport(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	prefix := fs.String("prefix", "", "Import the keys under this `prefix`.")
	return func(ctx context.Context, args []string) error {
		if len(args) == 0 {
			return failf("Error! Missing DATA argument")
		}
		if len(args) > 1 {
			return failf("Error! Too many arguments (expected 1, got %d)", len(args))
		}
		if args[0] == "" {
			return failf("Error! Empty DATA argument")
		}
		data, err := c.data(args[0])
		if err != nil {
			return failf("Error! %w", err)
		}
		var entries []exportedEntry
		if err := json.Unmarshal([]byte(data), &entries); err != nil {
			return failf("Cannot unmarshal data: %w", err)
		}
		values := make([][]byte, len(entries))
		for i, e := range entries {
			if e.Key == "" {
				return failf("Error! Entry %d of the data has no key: nothing was written", i+1)
			}
			if values[i], err = base64.StdEncoding.DecodeString(e.Value); err != nil {
				return failf("Error base 64 decoding value for key %s: %w", e.Key, err)
			}
		}
		cl, err := cn.client()
		if err != nil {
			return err
		}
		if err := c.resolveImport(ctx, cl, *prefix, entries); err != nil {
			return err
		}
		for i, e := range entries {
			if err := importEntry(ctx, cl, &e, values[i]); err != nil {
				return err
			}
			c.printf("Imported: %s\n", e.Key)
		}
		return nil
	}
}

// resolveImport replaces the key of each entry with the name to write, below prefix. A key is resolved as for kv put,
// unless it would then overwrite another entry or leave the prefix.
func (c *console) resolveImport(ctx context.Context, cl *client.Client, prefix string, entries []exportedEntry) error {
	if strings.HasPrefix(prefix, "/") {
		return failf("Error! Invalid prefix: it must not begin with a '/': %s", prefix)
	}
	if prefix != "" {
		prefix = strings.TrimSuffix(prefix, "/") + "/"
	}
	uses := map[string]int{}
	for _, e := range entries {
		uses[keypath.Clean(prefix+e.Key)]++
	}
	for i := range entries {
		key := prefix + entries[i].Key
		switch clean := keypath.Clean(key); {
		case clean == key, strings.HasPrefix(key, "/"): // Consul cannot import a leading slash, so there is nothing to match
		case uses[clean] > 1, !strings.HasPrefix(clean, keypath.Clean(prefix)):
			c.warnf("Warning: importing %q literally: as %q it could overwrite another key\n", key, clean)
		default:
			var err error
			if key, err = resolveKey(ctx, cl, key, false); err != nil {
				return err
			}
		}
		entries[i].Key = key
	}
	return nil
}

func importEntry(ctx context.Context, cl *client.Client, e *exportedEntry, value []byte) error {
	q := url.Values{}
	if e.Flags != 0 {
		q.Set("flags", strconv.FormatUint(e.Flags, 10))
	}
	if e.TTL != "" {
		q.Set("ttl", e.TTL)
	}
	r := client.Request{Method: http.MethodPut, Path: "/v1/kv/" + e.Key, Query: q, Body: bytes.NewReader(value)}
	if err := cl.Call(ctx, r, nil); err != nil {
		return failf("Error! Failed writing data for key %s: %w", e.Key, err)
	}
	return nil
}

// data is RawData for text: it decodes a file or standard input with package textfile.
func (c *console) data(arg string) (string, error) {
	raw, err := c.rawData(arg)
	if err != nil || arg != "-" && !strings.HasPrefix(arg, "@") {
		return raw, err
	}
	text, err := textfile.Decode([]byte(raw))
	if err != nil {
		return "", failf("Failed to read %s: %w", cmp.Or(arg[1:], "stdin"), err)
	}
	return string(text), nil
}

// rawData returns the exact bytes that an argument stands for: @ and a file name, - for standard input, or the argument itself.
func (c *console) rawData(arg string) (string, error) {
	switch {
	case arg == "-":
		content, err := io.ReadAll(c.in)
		if err != nil {
			return "", failf("Failed to read stdin: %w", err)
		}
		return string(content), nil
	case strings.HasPrefix(arg, "@"):
		content, err := os.ReadFile(arg[1:])
		if err != nil {
			return "", failf("Failed to read file: %w", err)
		}
		return string(content), nil
	default:
		return arg, nil
	}
}
