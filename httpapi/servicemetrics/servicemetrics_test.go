package servicemetrics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func newReader(t *testing.T, baseURL string, log io.Writer) *Reader {
	return New(t.Context(), Config{BaseURL: baseURL, Header: http.Header{"X-Key": {"secret"}}, Datacenter: "dc1", Log: slog.New(slog.NewTextHandler(log, nil))})
}

func result(series ...string) string {
	return `{"status": "success", "data": {"result": [` + strings.Join(series, ",") + `]}}`
}

// returning returns a reader whose Prometheus has these series, and the count of its requests.
func returning(t *testing.T, series ...string) (*Reader, *atomic.Int64) {
	r, requests := newReader(t, "http://prometheus.invalid", io.Discard), new(atomic.Int64)
	r.transport = transportFunc(func(*http.Request) (*http.Response, error) {
		requests.Add(1)
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(result(series...)))}, nil
	})
	return r, requests
}

func TestReport(t *testing.T) {
	r, _ := returning(t,
		`{"metric": {"term": "service responses envoy", "envoy_response_code_class": "4"}, "value": [1, "1"], "values": [[60, "1"], [30, "2"]]}`,
		`{"metric": {"term": "service responses built-in", "status": "200"}, "value": [1, "2"], "values": [[60, "2"], [90, "NaN"]]}`,
		`{"metric": {"term": "service 0.5 envoy"}, "value": [1, "7"]}`,
		`{"metric": {"term": "service 0.5 built-in"}, "value": [1, "5"]}`,
		`{"metric": {"term": "service 0.99 envoy"}, "value": [1, "NaN"]}`,
		`{"metric": {"term": "service connections envoy"}, "value": [1, "+Inf"]}`,
		`{"metric": {"term": "downstream responses built-in", "source": "a", "upstream": "web", "status": "503"}, "value": [1, "1"]}`,
		`{"metric": {"term": "downstream responses built-in", "source": "b", "upstream": "web", "target_datacenter": "dc2"}, "value": [1, "1"]}`,
		`{"metric": {"term": "upstream connections built-in", "source": "another", "upstream": "db"}, "value": [1, "1"]}`,
		`{"metric": {"term": "unknown", "source": "a", "upstream": "web"}, "value": [1, "1"]}`, `{}`)
	report, err := r.Read(t.Context(), "web", "dc1")
	if err != nil {
		t.Fatal(err)
	}
	const want = `{"Service":{"Requests":3,"ClientErrors":1,"ServerErrors":0,"Connections":null,"LatencyP50":7,"LatencyP99":null,"History":[` +
		`{"Time":30,"Requests":2,"ClientErrors":2,"ServerErrors":0,"Connections":null},` +
		`{"Time":60,"Requests":3,"ClientErrors":1,"ServerErrors":0,"Connections":null}]},"Upstreams":[],"Downstreams":[` +
		`{"Name":"a","Datacenter":"dc1","Peer":"","Requests":1,"ClientErrors":0,"ServerErrors":1,"Connections":null,` +
		`"LatencyP50":null,"LatencyP99":null,"History":[]}],"Truncated":false}`
	if got, err := json.Marshal(report); string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestOnlyTheBusiestEdgesAreReported(t *testing.T) {
	var all []string
	for i := range 1000 {
		all = append(all, fmt.Sprintf(`{"metric": {"term": "upstream connections", "source": "web", "upstream": "s%d"}, "value": [1, "%[1]d"]}`, i))
	}
	r, _ := returning(t, all...)
	report, err := r.Read(t.Context(), "web", "dc1")
	if err != nil || !report.Truncated || len(report.Upstreams) != maxEdges || report.Upstreams[0].Name != "s999" || report.Service != nil {
		t.Errorf("%d edges, truncated %v: %v", len(report.Upstreams), report.Truncated, err)
	}
}

func TestNamesStayText(t *testing.T) {
	literal := regexp.MustCompile(`"(\\.|[^"\\\n])*"`)
	structure := func(name string) string {
		q := query{service: endpoint{name: name, datacenter: name}, agentDatacenter: name}
		return literal.ReplaceAllString(q.current(time.Now()).Get("query")+q.history(time.Now()).Get("query"), "TEXT")
	}
	for _, name := range []string{`"`, `\`, `\"} or up{a="`, "a\n# b", "`'", "%s%!"} {
		if structure(name) != structure("web") {
			t.Errorf("%q changes the query: %s", name, structure(name))
		}
	}
}

// Built-in proxies name no datacenter, so their traffic must not appear as that of another one.
func TestUnlabeledMetricsBelongToTheAgentsDatacenter(t *testing.T) {
	for datacenter, want := range map[string]bool{"dc1": true, "dc2": false} {
		text := query{service: endpoint{name: "web", datacenter: datacenter}, agentDatacenter: "dc1"}.history(time.Now()).Get("query")
		if strings.Contains(text, `=~"`+datacenter+`|"`) != want {
			t.Errorf("%s: %s", datacenter, text)
		}
	}
}

func TestBrokenPrometheus(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"status 307": func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/elsewhere" {
				t.Error("a redirect was followed")
			}
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		},
		"status 401": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, fmt.Sprint(r.Header), http.StatusUnauthorized)
		},
		"not a Prometheus": func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header) },
		"connection":       func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"is too large": func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, result(strings.Repeat("{},", maxJSONValues)+"{}"))
		},
		"too large": func(w http.ResponseWriter, _ *http.Request) {
			for spaces := []byte(strings.Repeat(" ", 64<<10)); ; {
				if _, err := w.Write(spaces); err != nil {
					return
				}
			}
		},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body) // closing a socket with unread data resets the connection
			handler(w, r)
		}))
		var log strings.Builder
		_, err := newReader(t, strings.Replace(s.URL, "//", "//secret:secret@", 1)+"/secret?secret", &log).Read(t.Context(), "web", "dc1")
		s.Close()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "127.0.0.1") {
			t.Errorf("%s: got %v", want, err)
		}
		if text := fmt.Sprint(err, log.String()); strings.Contains(text, "secret") || log.Len() == 0 {
			t.Errorf("%s: error and log: %s", want, text)
		}
	}
}

func TestCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, requests := returning(t)
		read := func(service string, want int64) {
			t.Helper()
			if _, err := r.Read(t.Context(), service, "dc1"); err != nil || requests.Load() != want {
				t.Fatalf("%s: %d requests, want %d: %v", service, requests.Load(), want, err)
			}
		}
		read("web", 2)
		time.Sleep(cacheTime)
		read("web", 2)
		time.Sleep(time.Second)
		read("web", 4)
		for i := range 3 * maxEntries {
			read(fmt.Sprint(i), int64(6+2*i))
		}
		if len(r.entries) > maxEntries {
			t.Errorf("%d entries", len(r.entries))
		}
	})
}

func TestSlowPrometheus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, requests := returning(t)
		healthy := r.transport
		r.transport = transportFunc(func(req *http.Request) (*http.Response, error) {
			requests.Add(1)
			<-req.Context().Done()
			return nil, req.Context().Err()
		})
		start := time.Now()
		var all sync.WaitGroup
		for i := range 2 * maxEntries {
			all.Go(func() {
				if _, err := r.Read(t.Context(), fmt.Sprint(i/2), "dc1"); !errors.Is(err, ErrTimeout) || time.Since(start) != timeout {
					t.Errorf("after %s: %v", time.Since(start), err)
				}
			})
		}
		synctest.Wait()
		if _, err := r.Read(t.Context(), "web", "dc1"); !errors.Is(err, ErrBusy) || requests.Load() != maxConcurrent {
			t.Errorf("%d requests: %v", requests.Load(), err)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := r.Read(gone, "0", "dc1"); !errors.Is(err, context.Canceled) {
			t.Errorf("a caller that has left: %v", err)
		}
		all.Wait()
		r.transport = healthy
		time.Sleep(cacheTime + time.Second)
		if _, err := r.Read(t.Context(), "0", "dc1"); err != nil {
			t.Errorf("after the recovery: %v", err)
		}
	})
}

func TestOnlyTheLogHasReasonsAndWarnings(t *testing.T) {
	reason := "too many samples" + strings.Repeat(".", 10_000)
	for name, c := range map[string]struct {
		code  int
		body  string
		fails bool
	}{
		"error":          {http.StatusUnprocessableEntity, `{"status": "error", "error": "` + reason + `"}`, true},
		"error with 200": {http.StatusOK, `{"status": "error", "error": "` + reason + `"}`, true},
		"warnings":       {http.StatusOK, `{"status": "success", "warnings": ["a store is down", "` + reason + `"]}`, false},
	} {
		var log strings.Builder
		r := newReader(t, "http://prometheus.invalid", &log)
		r.transport = transportFunc(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: c.code, Body: io.NopCloser(strings.NewReader(c.body))}, nil
		})
		report, err := r.Read(t.Context(), "web", "dc1")
		if (err != nil) != c.fails || strings.Contains(fmt.Sprint(report, err), "samples") {
			t.Errorf("%s: the client got %v and %v", name, report, err)
		}
		if strings.Count(log.String(), "too many samples") != 1 || log.Len() > 2*maxReasonBytes {
			t.Errorf("%s: want one short line with the reason, got:\n%s", name, &log)
		}
	}
}
