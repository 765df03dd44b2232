//go:build e2e

package examples

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

type example struct {
	service, path string
	address       string // HELLO_ADDRESS
}

// Each example takes both roles: the first holder of the lock, and its successor.
func TestExamples(t *testing.T) {
	goExample := example{service: "hello-go", path: proccluster.Bin("hello-go")}
	pythonExample := example{service: "hello-python", path: "../../../../docs/examples/python/hello.py"}
	t.Run("GoFirst", func(t *testing.T) { runPair(t, goExample, pythonExample) })
	t.Run("PythonFirst", func(t *testing.T) { runPair(t, pythonExample, goExample) })
}

func runPair(t *testing.T, a, b example) {
	t.Parallel()
	agent := newAgent(t)
	client, err := api.NewClient(&api.Config{Address: agent.Addr("http"), Token: managementToken})
	proccluster.Must(t, err)
	startAgent(t, agent, client)

	t.Log("both register and find each other")
	first := a.start(t, agent)
	first.expect(t, "lock acquired", "working")
	b.address = "127.0.0.2"
	second := b.start(t, agent)
	firstInstance, secondInstance := healthyInstance(t, client, a.service), healthyInstance(t, client, b.service)
	first.expect(t, fmt.Sprintf("peers: [%s:%d]", b.address, secondInstance.Port))
	second.expect(t, fmt.Sprintf("peers: [127.0.0.1:%d]", firstInstance.Port))
	conn, err := net.Dial("tcp", net.JoinHostPort(b.address, fmt.Sprint(secondInstance.Port)))
	proccluster.Must(t, err)
	conn.Close()

	t.Log("both follow the key, and only one holds the lock")
	first.expect(t, "greeting: hello")
	second.expect(t, "greeting: hello")
	setGreeting(t, client, "ahoy", first, second)
	proccluster.Eventually(t, "two sessions exist", proccluster.True(func() bool { return len(sessions(t, client)) == 2 }))
	first.skipOutput()
	first.expect(t, "working", "working")
	lockSession(t, client, firstInstance.ID)
	if slices.Contains(second.lines(), "working") {
		t.Fatal("both examples work at once")
	}

	t.Log("SIGTERM deregisters and hands over the lock")
	second.skipOutput()
	first.terminate(t)
	second.expect(t, "peers: []")
	second.expect(t, "lock acquired", "working")
	services, err := client.Agent().Services()
	proccluster.Must(t, err)
	if services[firstInstance.ID] != nil || len(sessions(t, client)) != 1 {
		t.Fatalf("%s left its registration or session behind", a.service)
	}

	t.Log("an invalidated session loses the lock")
	second.skipOutput()
	_, err = client.Session().Destroy(lockSession(t, client, secondInstance.ID), nil)
	proccluster.Must(t, err)
	second.expect(t, "lock lost", "lock acquired", "working")

	t.Log("the example recovers from an agent restart that loses all state")
	second.skipOutput()
	agent.Kill()
	second.expect(t, "lock lost")
	startAgent(t, agent, client)
	healthyInstance(t, client, b.service)
	setGreeting(t, client, "welcome back", second)
	second.expect(t, "lock lost", "lock acquired", "working")
	lockSession(t, client, secondInstance.ID)
}

// startAgent starts an empty agent and creates the examples' token.
func startAgent(t *testing.T, agent *proccluster.Agent, client *api.Client) {
	t.Helper()
	proccluster.Must(t, agent.Start())
	proccluster.Must(t, agent.WaitReady())
	_, _, err := client.ACL().PolicyCreate(&api.ACLPolicy{Name: "hello", Rules: policy}, nil)
	proccluster.Must(t, err)
	_, _, err = client.ACL().TokenCreate(&api.ACLToken{SecretID: exampleToken, Policies: []*api.ACLTokenPolicyLink{{Name: "hello"}}}, nil)
	proccluster.Must(t, err)
}

// healthyInstance waits for one instance of a service with a passing TTL check.
func healthyInstance(t *testing.T, client *api.Client, service string) *api.AgentService {
	t.Helper()
	var entries []*api.ServiceEntry
	proccluster.Eventually(t, service+" has a healthy instance", proccluster.True(func() bool {
		var err error
		entries, _, err = client.Health().Service(service, "", true, nil)
		proccluster.Must(t, err)
		return len(entries) == 1 && slices.ContainsFunc(entries[0].Checks, func(c *api.HealthCheck) bool { return c.Type == "ttl" })
	}))
	return entries[0].Service
}

func setGreeting(t *testing.T, client *api.Client, greeting string, watchers ...*process) {
	t.Helper()
	_, err := client.KV().Put(&api.KVPair{Key: "hello/greeting", Value: []byte(greeting)}, nil)
	proccluster.Must(t, err)
	for _, watcher := range watchers {
		watcher.expect(t, "greeting: "+greeting)
	}
}

func sessions(t *testing.T, client *api.Client) []*api.SessionEntry {
	t.Helper()
	list, _, err := client.Session().List(nil)
	proccluster.Must(t, err)
	return list
}

// lockSession requires that owner holds the lock, and returns its session.
func lockSession(t *testing.T, client *api.Client, owner string) string {
	t.Helper()
	pair, _, err := client.KV().Get("hello/leader", nil)
	proccluster.Must(t, err)
	if pair == nil || pair.Session == "" || string(pair.Value) != owner {
		t.Fatalf("lock is %+v, want it held by %s", pair, owner)
	}
	return pair.Session
}
