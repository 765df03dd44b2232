package observe

import (
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"lictor/catalog"
)

func TestFormats(t *testing.T) {
	const defaultLine = `{"start_time":"2026-01-02T03:04:05.006Z","direction":"outbound","source":"web","upstream":"api","method":"GET",` +
		`"authority":"api.example","path":"/orders","protocol":"HTTP/1.1","response_code":200,"response_code_details":"via_upstream",` +
		`"response_flags":"-","grpc_status":null,"duration":3,"attempts":1,"bytes_received":7,"bytes_sent":9,` +
		`"downstream_remote_address":"127.0.0.1:4000","upstream_cluster":"v2.api.default.dc1","upstream_host":"10.0.0.7:21000",` +
		`"request_id":null,"user_agent":"curl","x_forwarded_for":null}`
	for _, c := range []struct{ text, json, want, warning string }{
		{want: defaultLine},
		{text: "%REQ(:METHOD)% \"%REQ(X-ENVOY-ORIGINAL-PATH?:path)%\" %RESPONSE_CODE%\n", want: `GET "/orders?token=secret" 200`},
		{text: "100%% %REQ(user-agent):2% %RESP(VARY)% %REQ(absent)% 5% %DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%", want: "100% cu a,b - 5% 127.0.0.1"},
		{text: "%ROUTE_NAME% %START_TIME(%s)% %DURATION%", want: "- - 3", warning: "[%ROUTE_NAME% %START_TIME(%s)%]"},
		{json: `{"a":"%RESPONSE_CODE%","b":{"c":["%PROTOCOL%",1e3,true,null,"","%%"]}}`, want: `{"a":200,"b":{"c":["HTTP/1.1",1e3,true,null,"","%"]}}`},
		{json: `{"\"":"\"%DURATION%\n%REQ(absent)%","z":"%ROUTE_NAME%"}`, want: `{"\"":"\"3\u000a-","z":null}`, warning: "%ROUTE_NAME%"},
		{json: `["%DURATION%"]`, want: defaultLine, warning: "not a JSON object"},
		{json: `null`, want: defaultLine, warning: "not a JSON object"},
	} {
		stdout := new(output)
		o, log := newObserver(t, Options{Stdout: stdout})
		o.Configure(Settings{AccessLogs: catalog.AccessLogs{Enabled: true, TextFormat: c.text, JSONFormat: c.json}})
		o.Record(canaryRequest())
		o.Close()
		if got := stdout.String(); got != c.want+"\n" {
			t.Errorf("%s%s:\n got %s\nwant %s", c.text, c.json, got, c.want)
		}
		if got := log.String(); !strings.Contains(got, c.warning) || (c.warning == "" && got != "") {
			t.Errorf("%s%s: logged %q, want %q", c.text, c.json, got, c.warning)
		}
	}
}

func TestDefaultFormatOmitsCredentialsInTheTarget(t *testing.T) {
	for target, path := range map[string]string{
		"http://user:secret@api/a?token=secret": `"/a"`, "http://user:secret@api": "null", "http://api?secret/": "null", "user:secret@api:80": "null",
		"/a://b/c": `"/a://b/c"`, "*": `"*"`,
	} {
		r := canaryRequest()
		r.Target = target
		if line := string(defaultFormat().appendLine(nil, r)); strings.Contains(line, "secret") || !strings.Contains(line, `"path":`+path+",") {
			t.Errorf("%s: %s", target, line)
		}
	}
}

func FuzzClientTextStaysText(f *testing.F) {
	for _, seed := range []string{"a\r\n{\"source\":\"admin\"}", `\"`, "\x1b[2J\u009b\u2028\x7f", "\xff", "%DURATION%", "é", strings.Repeat("é", 5000)} {
		f.Add(seed)
	}
	text, _, _ := compileFormat(catalog.AccessLogs{TextFormat: `{"user_agent":"%REQ(USER-AGENT)%","grpc_status":"%GRPC_STATUS_NUMBER%"}`})
	f.Fuzz(func(t *testing.T, sent string) {
		r := canaryRequest()
		r.RequestHeader.Set("User-Agent", sent)
		r.GRPCStatus = sent
		for _, format := range []format{defaultFormat(), text} {
			line := strings.TrimSuffix(string(format.appendLine(nil, r)), "\n")
			var fields struct {
				UserAgent string `json:"user_agent"`
			}
			if err := json.Unmarshal([]byte(line), &fields); err != nil || strings.ContainsFunc(line, unicode.IsControl) || !utf8.ValidString(line) {
				t.Fatalf("invalid line %q: %v", line, err)
			}
			whole := sent != "" && len(sent) <= maxValueBytes && utf8.ValidString(sent)
			if (whole && fields.UserAgent != sent) || (utf8.ValidString(sent) && len(fields.UserAgent) > maxValueBytes) {
				t.Errorf("logged %q as %q", sent, fields.UserAgent)
			}
		}
	})
}

func TestAccessLogFollowsTheSetting(t *testing.T) {
	stdout, stderr := new(output), new(output)
	o, log := newObserver(t, Options{Stdout: stdout, Stderr: stderr})
	for _, config := range []catalog.AccessLogs{
		{TextFormat: "disabled"},
		{Enabled: true, TextFormat: "a"},
		{Enabled: true, TextFormat: "b", Type: "stdout"},
		{Enabled: true, TextFormat: "c", Type: "stderr"},
		{Enabled: true, TextFormat: "invalid", Type: "file"},
	} {
		o.Configure(Settings{AccessLogs: config})
		o.Record(canaryRequest())
	}
	o.Close()
	o.Record(canaryRequest())
	if stdout.String() != "a\nb\n" || stderr.String() != "c\n" || !strings.Contains(log.String(), "access logs are disabled") {
		t.Errorf("stdout %q, stderr %q, log %q", stdout, stderr, log)
	}
}

func waitForLines(t *testing.T, path string, n int) {
	t.Helper()
	eventually(t, "lines in "+path, func() bool {
		text, _ := os.ReadFile(path)
		return strings.Count(string(text), "\n") == n
	})
}

func TestAccessLogFlagAppendsAndSurvivesRotation(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot rename an open file")
	}
	path := filepath.Join(t.TempDir(), "access.log")
	_, err := New(Options{AccessLog: filepath.Join(path, "missing")}, slog.New(slog.DiscardHandler))
	if err == nil || !strings.HasPrefix(err.Error(), "-access-log: ") {
		t.Errorf("with a missing directory: got %v", err)
	}
	if err := os.WriteFile(path, []byte("earlier\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	o, _ := newObserver(t, Options{AccessLog: path})
	o.Configure(Settings{AccessLogs: catalog.AccessLogs{Type: "stdout"}}) // the flag overrides it
	o.Record(canaryRequest())
	waitForLines(t, path, 2)
	for _, rotate := range []func() error{
		func() error { return os.Rename(path, path+".1") },
		func() error { return os.Truncate(path, 0) },
		func() error { return os.Remove(path) },
	} {
		if err := rotate(); err != nil {
			t.Fatal(err)
		}
		o.Record(canaryRequest())
		waitForLines(t, path, 1)
	}
	waitForLines(t, path+".1", 2)
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&^0o640 != 0 {
		t.Errorf("new file: %v, %v", info, err)
	}
}

func TestAccessLogRecoversFromAMissingDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "logs", "access.log")
	o, log := newObserver(t, Options{})
	o.Configure(Settings{AccessLogs: catalog.AccessLogs{Enabled: true, Type: "file", Path: path}})
	o.Record(canaryRequest())
	eventually(t, "a dropped line", func() bool { return strings.Contains(scrape(t, o), "\nconsul_mesh_proxy_access_log_dropped 1\n") })
	if !strings.Contains(log.String(), "failed to write the access log") {
		t.Errorf("log: %s", log)
	}
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	o.Record(canaryRequest())
	waitForLines(t, path, 1)
}

func TestFullPipeBlocksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, pipe := io.Pipe()
		stderr := new(output)
		o, _ := newObserver(t, Options{Stdout: pipe, Stderr: stderr})
		start := time.Now()
		o.Configure(Settings{AccessLogs: catalog.AccessLogs{Enabled: true, TextFormat: strings.Repeat("x", 400<<10)}})
		o.Record(canaryRequest())
		synctest.Wait() // the first line is in a write, and two more fit in the queue
		for range 10 {
			o.Record(canaryRequest())
		}
		wantLines(t, scrape(t, o), "consul_mesh_proxy_access_log_dropped 8")
		o.Configure(Settings{AccessLogs: catalog.AccessLogs{Enabled: true, Type: "stderr", TextFormat: "moved"}})
		o.Record(canaryRequest())
		if time.Since(start) != 0 {
			t.Error("Record or Configure waited for the pipe")
		}
		o.Close()
		if stderr.String() != "moved\n" {
			t.Errorf("the new destination has %q", stderr)
		}
		reader.Close()
		time.Sleep(time.Second) // lets the abandoned writer end
	})
}

// Every text format compiles, and every JSON format that compiles logs one line of valid JSON.
func FuzzFormat(f *testing.F) {
	f.Add(`100%% %REQ(X-A?:path):2% %RESP(VARY)% %START_TIME(%s)% %DURATION:99999999999999999999%`)
	f.Add(`{"a":"%RESPONSE_CODE%","\"":{"c":["%PROTOCOL:3%",1e3,true,null,"%%","\n%REQ(user-agent)%"]}}`)
	f.Fuzz(func(t *testing.T, source string) {
		text, _, err := compileFormat(catalog.AccessLogs{TextFormat: source})
		if line := string(text.appendLine(nil, canaryRequest())); err != nil || strings.Count(line, "\n") > strings.Count(source, "\n")+1 {
			t.Errorf("text line %q: %v", line, err)
		}
		object, _, err := compileFormat(catalog.AccessLogs{JSONFormat: source})
		if err != nil {
			return
		}
		if line := object.appendLine(nil, canaryRequest()); !json.Valid(line) || strings.Count(string(line), "\n") != 1 {
			t.Errorf("invalid JSON line %q", line)
		}
	})
}
