package consulwire

import (
	"context"
	"encoding/json"

	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/snapshot/consulexport"
	"lictor/internal/snapshot/consulsnap"
)

// The arguments of writes and the replies of reads are packed: one string holds several MessagePack values.
var configEntryMethods = map[string]Method{
	"ConfigEntry.Apply":                writeMethod(configEntryApply),
	"ConfigEntry.Delete":               writeMethod(configEntryDelete),
	"ConfigEntry.Get":                  readMethod(configEntryGet),
	"ConfigEntry.List":                 readMethod(configEntryList),
	"ConfigEntry.ResolveServiceConfig": {Serve: serveServiceConfig},
}

// A configEntryWrite has no datacenter, because config entries are written in the primary.
type configEntryWrite struct {
	Token string
	Op    string
	Entry any
}

func unpackConfigEntryWrite(packed string) (args configEntryWrite, entry consulsnap.Fields, err error) {
	var kind string
	err = Decode([]byte(packed), &kind, &args)
	fields, _ := args.Entry.(map[string]any)
	if inner, ok := args.Entry.(string); ok && err == nil { // proxy-defaults is packed once more
		err = Decode([]byte(inner), &fields)
	}
	if err != nil {
		return args, nil, rpc.Errorf(rpc.Invalid, "failed to decode config entry: %v", err)
	}
	if fields == nil {
		return args, nil, rpc.Errorf(rpc.Invalid, "request has no config entry")
	}
	fields["Kind"] = kind
	return args, fields, nil
}

func configEntryApply(ctx context.Context, a *Adapter, packed *string) (bool, error) {
	args, fields, err := unpackConfigEntryWrite(*packed)
	if err != nil {
		return false, err
	}
	var put configentry.Put
	switch args.Op {
	case "", "upsert":
	case "upsert-cas":
		put.CAS, put.Index = true, fields.Uint("ModifyIndex")
	default:
		return false, rpc.Errorf(rpc.Invalid, "invalid operation %q for writing a config entry", args.Op)
	}
	entry, err := configentry.ParseConsul(fields)
	if err != nil {
		return false, rpc.Errorf(rpc.Invalid, "%v", err)
	}
	put.Entry = *entry
	return configentry.PutMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &put)
}

func configEntryDelete(ctx context.Context, a *Adapter, packed *string) (reply struct{ Deleted bool }, err error) {
	args, fields, err := unpackConfigEntryWrite(*packed)
	if err != nil {
		return reply, err
	}
	entry, err := configentry.Parse(configentry.Form{"Kind": fields["Kind"], "Name": fields["Name"]}) // fills in implied names
	if err != nil {
		return reply, rpc.Errorf(rpc.Invalid, "%v", err)
	}
	del := configentry.Delete{Kind: entry.Kind, Name: entry.Name}
	switch args.Op {
	case "", "delete":
	case "delete-cas":
		del.CAS, del.Index = true, fields.Uint("ModifyIndex")
	default:
		return reply, rpc.Errorf(rpc.Invalid, "invalid operation %q for deleting a config entry", args.Op)
	}
	reply.Deleted, err = configentry.DeleteMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &del)
	return reply, err
}

type ConfigEntryQuery struct {
	QueryRequest
	Kind, Name string
}

func configEntryGet(ctx context.Context, a *Adapter, args *ConfigEntryQuery) ([]byte, error) {
	found, meta, err := query(ctx, a, &args.QueryRequest, configentry.GetQuery, configentry.Get{Kind: args.Kind, Name: args.Name})
	if err != nil {
		return nil, err
	}
	if len(found.Rows) == 0 {
		return Encode("", meta)
	}
	entry, _, err := consulexport.ConfigEntry(found.Rows[0])
	if err != nil {
		return nil, err
	}
	return Encode(args.Kind, entry, meta)
}

func configEntryList(ctx context.Context, a *Adapter, args *ConfigEntryQuery) ([]byte, error) {
	if args.Kind == "" { // the reply cannot mix kinds
		return nil, rpc.Errorf(rpc.Invalid, "invalid config entry kind: a kind is required")
	}
	found, meta, err := query(ctx, a, &args.QueryRequest, configentry.ListQuery, configentry.List{Kind: args.Kind, Filter: args.Filter})
	if err != nil {
		return nil, err
	}
	entries := make([]any, len(found.Rows))
	for i, row := range found.Rows {
		if entries[i], _, err = consulexport.ConfigEntry(row); err != nil {
			return nil, err
		}
	}
	return Encode(len(entries), args.Kind, struct {
		Kind    string
		Entries []any
		QueryMeta
	}{args.Kind, entries, meta})
}

// queryMeshDocument runs a query whose result is JSON, and decodes it. An empty document gives the zero value.
func queryMeshDocument[R any, A comparable](ctx context.Context, a *Adapter, r *QueryRequest, q rpc.Query[A, configentry.Document], args A) (result R, meta QueryMeta, err error) {
	document, meta, err := query(ctx, a, r, q, args)
	if err == nil && document.Text != "" {
		err = json.Unmarshal([]byte(document.Text), &result)
	}
	return result, meta, err
}
