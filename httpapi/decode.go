package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"lictor/internal/inputlimit"
)

// maxBody bounds the bodies that have no setting of their own, in bytes.
const maxBody = 4 << 20

// newBodyDecoder returns a decoder for a request body. It refuses deep nesting and very long arrays.
//
// These limits are checked here and not on the servers, because an agent must still be able to sync a registration that
// it accepted before they existed.
func newBodyDecoder(body io.Reader) *json.Decoder {
	return json.NewDecoder(inputlimit.JSONReader(body))
}

// decode reads a JSON body of at most maxBody bytes, whose keys are read without regard to case and must be known.
// Names translates the names of our types to those that Consul's messages use.
func decode(r *http.Request, into any, names map[string]string) error {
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
	return badRequest("Request decode failed: " + wordDecodeError(err, names))
}

func bodyTooLarge() error {
	return &statusError{http.StatusRequestEntityTooLarge, fmt.Sprintf("Request body too large, max size: %d bytes", maxBody)}
}

// wordDecodeError gives the text of a decoder's error with Consul's names for types.
func wordDecodeError(err error, names map[string]string) string {
	var wrong *json.UnmarshalTypeError
	if !errors.As(err, &wrong) {
		return err.Error()
	}
	typ := wrong.Type.String()
	if i := strings.LastIndexByte(typ, '.'); i >= 0 {
		if name, ok := names[typ[i+1:]]; ok {
			typ = typ[:strings.LastIndexAny(typ[:i], "*[]")+1] + "structs." + name
		}
	}
	if wrong.Struct == "" && wrong.Field == "" {
		return "json: cannot unmarshal " + wrong.Value + " into Go value of type " + typ
	}
	structName := wrong.Struct
	if name, ok := names[structName]; ok {
		structName = name
	}
	return "json: cannot unmarshal " + wrong.Value + " into Go struct field " + structName + "." + wrong.Field + " of type " + typ
}
