package health

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/sys/httptransport"
	"lictor/internal/foundation/sys/subprocess"
)

const (
	defaultDockerHost = "unix:///var/run/docker.sock"
	maxDockerResponse = 1 << 20 // bytes of JSON
)

var errDockerNotFound = errors.New("docker: 404 Not Found")

// A dockerProber runs a command in a container through the Docker API and interprets its exit code like a script's. Args are sent
// unchanged, even if the definition sets Shell, as in Consul.
type dockerProber struct {
	client    http.Client
	base      string // URL of the daemon
	container string
	args      []string
	timeout   time.Duration
	limit     int
}

func newDocker(env environment, d *catalog.CheckDefinition) (prober, error) {
	p := &dockerProber{container: d.DockerContainerID, args: d.ScriptArgs, timeout: timeout(d, DefaultScriptTimeout), limit: env.outputLimit(d)}
	c := httptransport.Config{Timeout: p.timeout}
	var err error
	p.base, err = dockerEndpoint(env.conf.DockerHost, &c)
	p.client.Transport = newTransport(c)
	return p, err
}

// dockerEndpoint returns the daemon's base URL. For a Unix socket it also sets c's dialer.
func dockerEndpoint(host string, c *httptransport.Config) (base string, err error) {
	if host == "" && runtime.GOOS == "windows" {
		return "", errors.New("on Windows, Docker checks need DOCKER_HOST=tcp://host:port; named pipes are not supported")
	}
	if host == "" {
		host = defaultDockerHost
	}
	scheme, address, ok := strings.Cut(host, "://")
	switch {
	case ok && scheme == "unix" && address != "":
		c.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", address)
		}
		return "http://docker", nil
	case ok && (scheme == "tcp" || scheme == "http") && address != "":
		return "http://" + strings.TrimSuffix(address, "/"), nil
	}
	return "", fmt.Errorf("docker host %q is neither unix:///path nor tcp://host:port", host)
}

func (p *dockerProber) probe(ctx context.Context) result {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	out := subprocess.NewTail(p.limit)
	code, err := p.exec(ctx, out)
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return timedOut(p.timeout, out, err)
	case err != nil:
		return failed(err)
	}
	return exited(code, out)
}

// exec runs the command to completion and returns its exit code.
func (p *dockerProber) exec(ctx context.Context, out io.Writer) (code int, err error) {
	var created struct{ Id string }
	createOptions := map[string]any{"AttachStdout": true, "AttachStderr": true, "Cmd": p.args}
	if err := p.call(ctx, "/containers/"+url.PathEscape(p.container)+"/exec", createOptions, decodeJSON(&created)); err != nil {
		return -1, err
	}
	path := "/exec/" + url.PathEscape(created.Id)
	startOptions := map[string]any{"Detach": false, "Tty": false}
	if err := p.call(ctx, path+"/start", startOptions, func(r io.Reader) error { return demultiplex(out, r) }); err != nil {
		if ctx.Err() != nil {
			err = &subprocess.AbandonedError{Reason: "Docker cannot kill the command in container " + p.container,
				Running: func(ctx context.Context) bool { return p.running(ctx, path) }}
		}
		return -1, err
	}
	var state struct {
		Running  bool
		ExitCode *int
	}
	if err := p.call(ctx, path+"/json", nil, decodeJSON(&state)); err != nil {
		return -1, err
	}
	if state.Running || state.ExitCode == nil {
		return -1, errors.New("docker: command returned no exit code")
	}
	return *state.ExitCode, nil
}

// running reports whether a command may still be running. One that the daemon no longer knows has ended.
func (p *dockerProber) running(ctx context.Context, path string) bool {
	var state struct{ Running bool }
	err := p.call(ctx, path+"/json", nil, decodeJSON(&state))
	return state.Running || (err != nil && !errors.Is(err, errDockerNotFound))
}

// call sends a POST, or a GET if body is nil, and passes a successful response's body to read.
func (p *dockerProber) call(ctx context.Context, path string, body any, read func(io.Reader) error) error {
	method, content := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		var err error
		if content, err = json.Marshal(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, p.base+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := p.client.Do(req)
	if err != nil {
		return fmt.Errorf("docker: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%w: %s", errDockerNotFound, daemonError(resp.Body))
	}
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return fmt.Errorf("docker: %s: %s", resp.Status, daemonError(resp.Body))
	}
	return read(resp.Body)
}

// daemonError extracts the message from an error response.
func daemonError(body io.Reader) string {
	text := tail(body, DefaultOutputMaxSize)
	var reason struct{ Message string }
	if json.Unmarshal([]byte(text), &reason) == nil && reason.Message != "" {
		return reason.Message
	}
	return strings.TrimSpace(text)
}

func decodeJSON(v any) func(io.Reader) error {
	return func(r io.Reader) error {
		if err := json.NewDecoder(io.LimitReader(r, maxDockerResponse)).Decode(v); err != nil {
			return fmt.Errorf("docker: read response: %w", err)
		}
		return nil
	}
}

// demultiplex copies a command's stdout and stderr to out. The daemon frames them as follows:
//
//	+--------+-------+------------------+---------+
//	| stream | 0 0 0 | length (4, big)  | payload |
//	+--------+-------+------------------+---------+
func demultiplex(out io.Writer, r io.Reader) error {
	var header [8]byte
	for {
		switch _, err := io.ReadFull(r, header[:]); {
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("docker: read output: %w", err)
		}
		if _, err := io.CopyN(out, r, int64(binary.BigEndian.Uint32(header[4:]))); err != nil {
			return fmt.Errorf("docker: read output: %w", err)
		}
	}
}
