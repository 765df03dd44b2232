//go:build e2e && linux

package production

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const programsPage = repo + "/docs/operations/programs.md"

// A programHost is the client agent's host, as one program's subtest uses it.
type programHost struct {
	*testing.T
	host   *host
	agent  *proccluster.API // the client agent, with the management token
	acls   *proccluster.API // an agent that serves /v1/acl until the leader changes
	caFile string
	// dir holds the program's files.
	dir string
	// leaderChange returns once every program has called it, the leader is killed, and another server leads.
	leaderChange func()
}

// documented returns the code block of a page that starts with the comment "# file".
func (h *programHost) documented(page, file string) string {
	h.Helper()
	return h.fromPage(page, "(?s)```\\w+\n# "+regexp.QuoteMeta(file)+"\n(.*?)```")
}

// fromPage returns the first group of a pattern's match in a page of the manual.
func (h *programHost) fromPage(page, pattern string) string {
	h.Helper()
	text, err := os.ReadFile(page)
	proccluster.Must(h, err)
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		h.Fatalf("%s has no match for %q", page, pattern)
	}
	return string(match[1])
}

// token creates a token that has only the policy that a page shows as NAME-policy.hcl.
func (h *programHost) token(page, name string) string {
	h.Helper()
	return h.tokenWithRules(name, h.documented(page, name+"-policy.hcl"))
}

// tokenWithRules creates a policy, and returns the secret of a token that has only that one.
func (h *programHost) tokenWithRules(name, rules string) string {
	h.Helper()
	policy := map[string]string{"Name": name, "Rules": rules}
	proccluster.Must(h, h.acls.Call("PUT", "/v1/acl/policy", policy, nil))
	var token struct{ SecretID string }
	proccluster.Must(h, h.acls.Call("PUT", "/v1/acl/token", map[string]any{"Policies": []any{map[string]string{"Name": name}}}, &token))
	return token.SecretID
}

// settings returns the documented settings of a program, with a token for its documented policy.
func (h *programHost) settings(file string) string {
	h.Helper()
	return strings.ReplaceAll(h.documented(programsPage, file), "TOKEN", h.token(programsPage, strings.TrimSuffix(file, filepath.Ext(file))))
}

func (h *programHost) eventually(description string, condition func() error) {
	h.Helper()
	proccluster.Eventually(h, description, condition)
}

// write creates a file in the program's directory, and returns its path.
func (h *programHost) write(name, content string) string {
	h.Helper()
	path := filepath.Join(h.dir, name)
	proccluster.Must(h, os.MkdirAll(filepath.Dir(path), 0o700))
	proccluster.Must(h, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// command returns a command that runs in the host's network namespace, which has no route to other networks.
func (h *programHost) command(program string, args ...string) proccluster.Command {
	command := h.host.command(program, args...)
	command.Dir, command.Env = h.dir, proccluster.Environ("HOME="+h.dir, "CHECKPOINT_DISABLE=1", "LC_ALL=C")
	return command
}

// start starts a daemon that runs until the subtest ends.
func (h *programHost) start(name, program string, args ...string) proccluster.Daemon {
	h.Helper()
	return proccluster.StartDaemon(h, name, h.command(program, args...))
}

// await waits for a condition that needs the daemon.
func (h *programHost) await(d proccluster.Daemon, description string, condition func() error) {
	h.Helper()
	if err := d.Await(proccluster.Timeout, condition); err != nil {
		h.Fatalf("waiting until %s: %v", description, err)
	}
}

// api returns a client for a program's HTTP port.
func (h *programHost) api(port int) *proccluster.API {
	return proccluster.NewAPI(fmt.Sprintf("http://%s:%d", clientAddr, port), nil)
}

// startInstance starts a web server that serves its ID at /id and a metric at /metrics.txt, and registers it with a passing check.
func (h *programHost) startInstance(service string, port int, tags ...string) (id string) {
	h.Helper()
	id = fmt.Sprintf("%s-%d", service, port)
	h.write(id+"/id", id)
	h.write(id+"/metrics.txt", fmt.Sprintf("instance_port %d\n", port))
	server := h.start(id, "python3", "-m", "http.server", "--directory="+id, fmt.Sprint(port))
	h.await(server, id+" listens", func() error { return hasBody(h.api(port), "/id", id) })
	proccluster.Must(h, h.agent.Call("PUT", "/v1/agent/service/register", map[string]any{
		"ID": id, "Name": service, "Port": port, "Tags": tags,
		"Check": map[string]string{"TTL": "1h", "Status": "passing"},
	}, nil))
	return id
}

// awaitPassing waits until the IDs of a service's passing instances with a tag match the patterns, in order.
// The empty tag selects all instances.
func (h *programHost) awaitPassing(service, tag string, patterns ...string) {
	h.Helper()
	path := "/v1/health/service/" + service + "?passing"
	if tag != "" {
		path += "&tag=" + tag
	}
	want := regexp.MustCompile("^" + strings.Join(patterns, " ") + "$")
	h.eventually(fmt.Sprintf("the passing instances of %s.%s match %q", tag, service, patterns), func() error {
		var entries []struct{ Service struct{ ID string } }
		if err := h.agent.Call("GET", path, nil, &entries); err != nil {
			return err
		}
		var ids []string
		for _, entry := range entries {
			ids = append(ids, entry.Service.ID)
		}
		if slices.Sort(ids); !want.MatchString(strings.Join(ids, " ")) {
			return fmt.Errorf("they are %q", ids)
		}
		return nil
	})
}

// A lockState changes when a lock is released, even if the same session acquires it again.
type lockState struct {
	Session   string
	LockIndex uint64
}

// heldLock waits until a key is locked.
func (h *programHost) heldLock(key string) lockState {
	h.Helper()
	var entries []lockState
	h.eventually(key+" is locked", func() error {
		entries = nil
		if err := h.agent.Call("GET", "/v1/kv/"+key+"?consistent", nil, &entries); err != nil {
			return err
		}
		if len(entries) != 1 || entries[0].Session == "" {
			return errors.New("no session holds it")
		}
		return nil
	})
	return entries[0]
}

// retainsLock changes the leader, and fails the test unless the same session holds a lock for twice its TTL afterwards. By then
// the new leader has invalidated any session that was not renewed.
func (h *programHost) retainsLock(key string) {
	h.Helper()
	before := h.heldLock(key)
	var sessions []struct{ TTL string }
	proccluster.Must(h, h.agent.Call("GET", "/v1/session/info/"+before.Session, nil, &sessions))
	if len(sessions) != 1 {
		h.Fatalf("session %s of %s does not exist", before.Session, key)
	}
	ttl, err := time.ParseDuration(sessions[0].TTL)
	proccluster.Must(h, err)

	h.leaderChange()
	for end := time.Now().Add(2*ttl + 2*time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		if after := h.heldLock(key); after != before {
			h.Fatalf("the lock on %s changed from %+v to %+v after the leader change", key, before, after)
		}
	}
}

// hasBody fails unless a GET request returns a text.
func hasBody(api *proccluster.API, path, want string) error {
	var body string
	if err := api.Call("GET", path, nil, &body); err != nil {
		return err
	}
	if body != want {
		return fmt.Errorf("%s%s is %q, want %q", api.URL, path, body, want)
	}
	return nil
}
