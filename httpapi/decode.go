package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"lictor/internal/foundation/inputlimit"
)

// maxBody limits request bodies that have no configurable limit, in bytes.
const maxBody = 4 << 20

// newBodyDecoder returns a decoder for a request body. It rejects deep nesting and very long arrays.
//
// These limits are checked here and not on the servers, because an agent must still be able to sync a registration that
// it accepted before they existed.
func newBodyDecoder(body io.Reader) *json.Decoder {
	return json.NewDecoder(inputlimit.JSONReader(body))
}

// decode decodes a JSON body of at most maxBody bytes. Keys are case-insensitive, and unknown keys are rejected. typeNames maps Go
// type names to those in Consul's error texts.
func decode(r *http.Request, into any, typeNames map[string]string) error {
	if r.ContentLength > maxBody {
		return bodyTooLarge()
	}
	limited := &io.LimitedReader{R: r.Body, N: maxBody + 1}
	d := newBodyDecoder(limited)
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if err == nil {
		return nil
	}
	if limited.N <= 0 {
		return bodyTooLarge()
	}
	return badRequest("Request decode failed: " + decodeErrorText(err, typeNames))
}

func bodyTooLarge() error {
	return &statusError{http.StatusRequestEntityTooLarge, fmt.Sprintf("Request body too large, max size: %d bytes", maxBody)}
}

// decodeErrorText returns the text of a JSON decoding error, with Consul's type names.
func decodeErrorText(err error, typeNames map[string]string) string {
	var typeErr *json.UnmarshalTypeError
	if !errors.As(err, &typeErr) {
		return err.Error()
	}
	typ := typeErr.Type.String()
	if i := strings.LastIndexByte(typ, '.'); i >= 0 {
		if name, ok := typeNames[typ[i+1:]]; ok {
			typ = typ[:strings.LastIndexAny(typ[:i], "*[]")+1] + "structs." + name
		}
	}
	if typeErr.Struct == "" && typeErr.Field == "" {
		return "json: cannot unmarshal " + typeErr.Value + " into Go value of type " + typ
	}
	structName := typeErr.Struct
	if name, ok := typeNames[structName]; ok {
		structName = name
	}
	return "json: cannot unmarshal " + typeErr.Value + " into Go struct field " + structName + "." + typeErr.Field + " of type " + typ
}
