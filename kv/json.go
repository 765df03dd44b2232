package kv

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
)

// Transcode implements rowset.Transcoder.
func (e *Entry) Transcode(b, packed []byte) ([]byte, error) {
	*e = Entry{Value: e.Value} // only a buffer: every encoded entry has this field, also if it is nil
	if _, err := e.UnmarshalMsg(packed); err != nil {
		return nil, err
	}
	b = strconv.AppendUint(append(b, `{"LockIndex":`...), e.LockIndex, 10)
	b = appendJSONString(append(b, `,"Key":`...), e.Key)
	b = strconv.AppendUint(append(b, `,"Flags":`...), e.Flags, 10)
	if e.Value == nil {
		b = append(b, `,"Value":null`...)
	} else {
		b = append(base64.StdEncoding.AppendEncode(append(b, `,"Value":"`...), e.Value), '"')
	}
	if e.Session != "" {
		b = appendJSONString(append(b, `,"Session":`...), e.Session)
	}
	if e.TTL != "" {
		b = appendJSONString(append(b, `,"TTL":`...), e.TTL)
	}
	b = strconv.AppendUint(append(b, `,"CreateIndex":`...), e.CreateIndex, 10)
	b = strconv.AppendUint(append(b, `,"ModifyIndex":`...), e.ModifyIndex, 10)
	return append(b, '}'), nil
}

// appendJSONString leaves any string that may need escaping to json.Marshal.
func appendJSONString(b []byte, s string) []byte {
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			escaped, _ := json.Marshal(s) // cannot fail for a string
			return append(b, escaped...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}
