package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A transcript holds the responses to one scenario, without normalization.
type transcript struct {
	// SetupError is why the agents did not start.
	SetupError string `json:",omitempty"`
	// Responses are keyed by step number, starting at 1. Actions and steps that did not run have none.
	Responses map[int]response
}

// A response is what a program sees of one step.
type response struct {
	Request   string
	Outcome   string // HTTP status, DNS response code, exit status or transport error
	Succeeded bool
	Exited    bool              `json:",omitempty"` // Outcome is a command's exit status
	Headers   map[string]string `json:",omitempty"`
	// Body is decoded JSON, other output as a string, or DNS records by section and type.
	Body    any
	HasBody bool // tells a JSON null from no output
}

func newResponse(request string, res *result) response {
	out := response{Request: request, Headers: res.headers}
	switch {
	case res.err != nil:
		out.Outcome = "error: " + res.err.Error()
	case res.kind == "dns":
		out.Outcome, out.Succeeded = res.rcode, res.rcode == "NOERROR"
		out.Body, out.HasBody = res.records, true
	case res.kind == "cli":
		out.Outcome, out.Succeeded = fmt.Sprintf("exit %d", res.exit), res.exit == 0
		out.Exited = true
		out.Body, out.HasBody = decodeOutput(res.stdout), len(res.stdout) > 0
	default:
		out.Outcome, out.Succeeded = fmt.Sprintf("status %d", res.status), res.status < 400
		out.Body, out.HasBody = decodeOutput(res.raw), len(res.raw) > 0
	}
	return out
}

// decodeOutput returns a JSON document decoded, and the beginning of any other output as a string.
func decodeOutput(output []byte) any {
	var value any
	if json.Unmarshal(output, &value) != nil {
		return clip(string(output), 300)
	}
	return value
}

func (t transcript) hasStep(step string) bool {
	n, _ := strconv.Atoi(step)
	_, ok := t.Responses[n]
	return ok
}

// save writes the transcript to DIR/SCENARIO.json.
func (t transcript) save(dir, scenario string) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	file := filepath.Join(dir, scenario+".json")
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}

// loadTranscripts reads the transcripts below dir, keyed by their relative path without the extension.
func loadTranscripts(dir string) (map[string]transcript, error) {
	all := map[string]transcript{}
	files := os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, file)
		if err != nil {
			return err
		}
		var t transcript
		if err := json.Unmarshal(text, &t); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		all[strings.TrimSuffix(file, ".json")] = t
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read responses in %s: %w", dir, err)
	}
	return all, nil
}
