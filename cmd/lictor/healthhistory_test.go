package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/catalog/timeline"
)

func TestHealthHistoryCommand(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"-check=serfHealth -since=1h -latest", 0, "passing"},
		{"-service=none", 0, "No events found"},
		{"-service=none -format=json", 0, "[]"},
		{"-since=yesterday", 1, "Invalid since"},
		{"-type=flap", 1, "invalid type"},
		{"-limit=-1", 1, "Invalid -limit"},
	} {
		code, out, stderr := a.lictor(strings.Fields("health history " + step.args)...)
		if code != step.code || !strings.Contains(out+stderr, step.want) {
			t.Errorf("%s: exit code %d, output %s%s", step.args, code, out, stderr)
		}
	}

	pages := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cursor := r.URL.Query().Get("cursor")
		if len(cursor) < 2 {
			w.Header().Set("X-Lictor-Next-Cursor", cursor+"1")
		}
		json.NewEncoder(w).Encode([]timeline.Event{{Node: "page" + cursor + "\a", Output: "red\x1b[31m\r\nline\u009b\u202e"}})
	}))
	defer pages.Close()
	for limit, want := range map[int]int{0: 3, 2: 2} {
		_, out, stderr := a.lictor("health", "history", "-http-addr="+pages.URL, fmt.Sprint("-limit=", limit))
		if strings.Count(out, "page") != want || strings.ContainsAny(out, "\a\x1b\r\u009b\u202e") {
			t.Errorf("-limit=%d: want %d rows without control characters, got %q %s", limit, want, out, stderr)
		}
	}
}
