//go:build e2e && linux

package production

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	applicationsPage = repo + "/docs/guides/applications.md"
	walkthroughPage  = repo + "/docs/operations/production.md"
)

// changeLimit is the time in which an application must see a changed key. It tolerates a loaded machine, but not a blocking query
// that misses the change and waits for 55 s or more.
const changeLimit = 20 * time.Second

// An application follows a key with a client library.
type application struct {
	proccluster.Daemon
	// sees fails unless the application has this value of the key.
	sees func(value string) error
}

// testSpring runs both versions of Spring Cloud Consul as instances of one service. Only their ports are not from the manual.
func testSpring(h *programHost) {
	const key = "config/web/greeting"
	h.write("application.yml", h.documented(applicationsPage, "application.yml"))
	_, err := h.command("bash", "-ec", h.fromPage(applicationsPage, "(?s)```sh\n([^`]*keytool .*?)```")).Run()
	proccluster.Must(h, err)
	env := h.applicationEnv("spring")
	proccluster.Must(h, h.agent.Put(key, "initial"))
	applyOrders := h.ordersJob()
	orders := applyOrders("db1", "db2")

	var apps []application
	ports := []int{7301, 7302}
	for i, program := range []string{"spring-web-4.3.0", "spring-web-5.1.0"} {
		api := h.api(ports[i])
		daemon := h.startClient(program, env, program, fmt.Sprint("--server.port=", ports[i]))
		apps = append(apps, application{daemon, func(value string) error { return hasBody(api, "/greeting", value) }})
	}
	awaitInstances := func(service, want string) {
		h.Helper()
		for i, app := range apps {
			h.await(app.Daemon, app.Name+" discovers "+service, func() error { return hasBody(h.api(ports[i]), "/instances/"+service, want) })
		}
	}
	web := fmt.Sprintf("%[1]s:7301 %[1]s:7302 %[1]s:8080", clientAddr) // the walkthrough registers the last one
	awaitInstances("web", web)
	awaitOrders := func(want string) {
		h.Helper()
		for i, app := range apps {
			h.await(app.Daemon, app.Name+" binds the values file", func() error { return hasBody(h.api(ports[i]), "/orders", want) })
		}
	}
	awaitOrders(orders)
	awaitOrders(applyOrders("db3"))
	h.followChanges(key, apps...)

	awaitInstances("web", web)
	h.startInstance("billing", 7303)
	awaitInstances("billing", clientAddr+":7303")
}

const ordersValues = `orders:
  timeout: 9s
  version: 1.10
  hosts: [%s]
  routes:
    - id: web
      methods: [GET, "PUT,POST"]
`

// ordersJob returns a function that runs lictor apply for a values file with these hosts, and for a key whose file ends with a
// newline. It returns what the Spring application must then bind.
func (h *programHost) ordersJob() func(hosts ...string) string {
	h.Helper()
	token := h.tokenWithRules("orders-job", `key_prefix "config/web/" { policy = "write" } key_prefix "lictor/apply/" { policy = "write" }`)
	h.write("cluster/kv/config/web/orders/idle", "2m\n")
	return func(hosts ...string) string {
		h.Helper()
		list := strings.Join(hosts, ", ")
		h.write("cluster/values/config/web.yaml", fmt.Sprintf(ordersValues, list))
		command := h.command("lictor", "apply", "-prune=web", "cluster")
		command.Env = append(command.Env, h.envWithToken(token)...)
		_, err := command.Run()
		proccluster.Must(h, err)
		return fmt.Sprintf("Orders[timeout=PT9S, idle=PT2M, version=1.10, hosts=[%s], routes=[Route[id=web, methods=[GET, PUT,POST]]]]", list)
	}
}

// testPyConsul runs the manual's Python example. The examples suite runs it with python3-consul2.
func testPyConsul(h *programHost) {
	const key = "hello/greeting"
	script, err := filepath.Abs(repo + "/docs/examples/python/hello.py")
	proccluster.Must(h, err)
	proccluster.Must(h, h.agent.Put(key, "initial"))
	hello := h.startClient("hello.py", h.applicationEnv("hello"), "python3-py-consul", script)
	printed := func(line string) error {
		if !strings.Contains("\n"+hello.Log(), "\n"+line+"\n") {
			return fmt.Errorf("the output lacks %q", line)
		}
		return nil
	}
	awaitLine := func(line string) {
		h.Helper()
		h.await(hello, "hello.py prints "+line, func() error { return printed(line) })
	}
	awaitLine("lock acquired")
	h.awaitPassing("hello-python", "", `hello-python-\d+`)
	var instances []struct{ ServiceAddress string }
	proccluster.Must(h, h.agent.Call("GET", "/v1/catalog/service/hello-python", nil, &instances))
	if len(instances) != 1 || instances[0].ServiceAddress != clientAddr {
		h.Errorf("hello.py registered %v, want the address %s", instances, clientAddr)
	}
	first := h.startInstance("hello-go", 7401)
	awaitLine(fmt.Sprintf("peers: [%s:7401]", clientAddr))
	h.followChanges(key, application{hello, func(value string) error { return printed("greeting: " + value) }})

	h.awaitPassing("hello-python", "", `hello-python-\d+`)
	proccluster.Must(h, h.agent.Call("PUT", "/v1/agent/service/deregister/"+first, nil, nil))
	h.startInstance("hello-go", 7402)
	awaitLine(fmt.Sprintf("peers: [%s:7402]", clientAddr))
}

// applicationEnv returns the walkthrough's environment for applications, with a token that has only the documented policy.
func (h *programHost) applicationEnv(policy string) []string {
	h.Helper()
	return h.envWithToken(h.token(applicationsPage, policy))
}

func (h *programHost) envWithToken(token string) []string {
	h.Helper()
	return strings.Fields(strings.ReplaceAll(h.documented(walkthroughPage, "application.env"), "=TOKEN", "="+token))
}

// startClient starts a program that .ci/clients installs. The other programs do not need them, so only their subtests look for them.
func (h *programHost) startClient(name string, env []string, program string, args ...string) proccluster.Daemon {
	h.Helper()
	if _, err := exec.LookPath(program); err != nil {
		h.Fatalf("%v; install it with .ci/clients DIR, and add DIR/bin to PATH", err)
	}
	command := h.command(program, args...)
	command.Env = append(command.Env, env...)
	return proccluster.StartDaemon(h, name, command)
}

// followChanges waits until the applications see the value "initial". It then changes the key twice before the leader change,
// and once after it.
func (h *programHost) followChanges(key string, apps ...application) {
	h.Helper()
	for _, app := range apps {
		h.await(app.Daemon, app.Name+" reads "+key, func() error { return app.sees("initial") })
	}
	h.change(key, "first", apps)
	h.change(key, "second", apps)
	h.leaderChange()
	h.change(key, "after-the-leader-change", apps)
}

// change writes a key, and logs how long each application takes to see it.
func (h *programHost) change(key, value string, apps []application) {
	h.Helper()
	proccluster.Must(h, h.agent.Put(key, value))
	written := time.Now()
	results := make(chan error, len(apps))
	for _, app := range apps {
		go func() {
			err := app.Await(changeLimit, func() error { return app.sees(value) })
			if err == nil {
				h.Logf("%s saw %q after %s", app.Name, value, time.Since(written).Round(time.Millisecond))
			}
			results <- err
		}()
	}
	for range apps {
		if err := <-results; err != nil {
			h.Errorf("waiting until %s is %q: %v", key, value, err)
		}
	}
}
