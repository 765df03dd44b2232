package apiclient

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// ReplaceConfigEntry writes a config entry with check-and-set. Index 0 requires that the entry does not exist.
func (c *Client) ReplaceConfigEntry(ctx context.Context, kind, name string, index uint64, entry any) error {
	body, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	var done bool
	err = c.Call(ctx, Request{Method: http.MethodPut, Path: "/v1/config", Query: url.Values{"cas": {fmt.Sprint(index)}},
		Body: bytes.NewReader(body)}, &done)
	if err == nil && !done {
		err = fmt.Errorf("config entry %s/%s was modified concurrently: try again", kind, name)
	}
	return err
}
