//go:build examples

package examples

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
)

type example struct {
	service string
	command []string
}

// Each example takes both roles: the first holder of the lock, and its successor.
func TestExamples(t *testing.T) {
	goExample := example{"hello-go", []string{root + "/bin/hello-go"}}
	pythonExample := example{"hello-python", []string{root + "/docs/examples/python/hello.py"}}
	t.Run("GoFirst", func(t *testing.T) { runPair(t, goExample, pythonExample) })
	t.Run("PythonFirst", func(t *testing.T) { runPair(t, pythonExample, goExample) })
}

func runPair(t *testing.T, a, b example) {
	t.Parallel()
	command, addr := agentCommand(t)
	client, err := api.NewClient(&api.Config{Address: addr, Token: managementToken})
	must(t, err)
	agent := startAgent(t, command, client)
	env := []string{"CONSUL_HTTP_ADDR=" + addr, "CONSUL_HTTP_TOKEN=" + exampleToken}

	t.Log("both register and find each other")
	first := start(t, a.command, env...)
	first.expect(t, "lock acquired", "working")
	second := start(t, b.command, env...)
	firstInstance, secondInstance := healthyInstance(t, client, a.service), healthyInstance(t, client, b.service)
	first.expect(t, fmt.Sprintf("peers: [127.0.0.1:%d]", secondInstance.Port))
	second.expect(t, fmt.Sprintf("peers: [127.0.0.1:%d]", firstInstance.Port))

	t.Log("both follow the key, and only one holds the lock")
	first.expect(t, "greeting: hello")
	second.expect(t, "greeting: hello")
	setGreeting(t, client, "ahoy", first, second)
	eventually(t, "two sessions", func() bool { return len(sessions(t, client)) == 2 })
	first.skipOutput(t)
	first.expect(t, "working", "working")
	lockSession(t, client, firstInstance.ID)
	if slices.Contains(second.lines(t), "working") {
		t.Fatal("both examples work at once")
	}

	t.Log("SIGTERM deregisters and hands over the lock")
	second.skipOutput(t)
	first.terminate(t)
	second.expect(t, "peers: []")
	second.expect(t, "lock acquired", "working")
	services, err := client.Agent().Services()
	must(t, err)
	if services[firstInstance.ID] != nil || len(sessions(t, client)) != 1 {
		t.Fatalf("%s left its registration or session behind", a.service)
	}

	t.Log("an invalidated session loses the lock")
	second.skipOutput(t)
	_, err = client.Session().Destroy(lockSession(t, client, secondInstance.ID), nil)
	must(t, err)
	second.expect(t, "lock lost", "lock acquired", "working")

	t.Log("the example recovers from an agent restart that loses all state")
	second.skipOutput(t)
	agent.kill()
	second.expect(t, "lock lost")
	startAgent(t, command, client)
	healthyInstance(t, client, b.service)
	setGreeting(t, client, "welcome back", second)
	second.expect(t, "lock lost", "lock acquired", "working")
	lockSession(t, client, secondInstance.ID)
}

// startAgent starts an empty agent and creates the examples' token.
func startAgent(t *testing.T, command []string, client *api.Client) *process {
	t.Helper()
	agent := start(t, command)
	eventually(t, "the agent to register its node", func() bool {
		nodes, _, err := client.Catalog().Nodes(nil)
		return err == nil && len(nodes) == 1
	})
	_, _, err := client.ACL().PolicyCreate(&api.ACLPolicy{Name: "hello", Rules: policy}, nil)
	must(t, err)
	_, _, err = client.ACL().TokenCreate(&api.ACLToken{SecretID: exampleToken, Policies: []*api.ACLTokenPolicyLink{{Name: "hello"}}}, nil)
	must(t, err)
	return agent
}

// healthyInstance waits for one instance of a service with a passing TTL check.
func healthyInstance(t *testing.T, client *api.Client, service string) *api.AgentService {
	t.Helper()
	var entries []*api.ServiceEntry
	eventually(t, "a healthy instance of "+service, func() bool {
		var err error
		entries, _, err = client.Health().Service(service, "", true, nil)
		must(t, err)
		return len(entries) == 1 && slices.ContainsFunc(entries[0].Checks, func(c *api.HealthCheck) bool { return c.Type == "ttl" })
	})
	return entries[0].Service
}

func setGreeting(t *testing.T, client *api.Client, greeting string, watchers ...*process) {
	t.Helper()
	_, err := client.KV().Put(&api.KVPair{Key: "hello/greeting", Value: []byte(greeting)}, nil)
	must(t, err)
	for _, watcher := range watchers {
		watcher.expect(t, "greeting: "+greeting)
	}
}

func sessions(t *testing.T, client *api.Client) []*api.SessionEntry {
	t.Helper()
	list, _, err := client.Session().List(nil)
	must(t, err)
	return list
}

// lockSession requires that owner holds the lock, and returns its session.
func lockSession(t *testing.T, client *api.Client, owner string) string {
	t.Helper()
	pair, _, err := client.KV().Get("hello/leader", nil)
	must(t, err)
	if pair == nil || pair.Session == "" || string(pair.Value) != owner {
		t.Fatalf("lock is %+v, want it held by %s", pair, owner)
	}
	return pair.Session
}
