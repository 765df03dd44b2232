// This example registers a service, finds its peer, follows a configuration key and holds a lock.
// docs/guides/applications.md explains it.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/hashicorp/consul/api"
)

const (
	service   = "hello-go"
	peer      = "hello-python"
	configKey = "hello/greeting"
	lockKey   = "hello/leader"
	timeout   = 2 * time.Second // for requests other than blocking queries
)

func main() {
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	client, err := api.NewClient(api.DefaultConfig()) // reads CONSUL_HTTP_ADDR and CONSUL_HTTP_TOKEN
	if err != nil {
		log.Fatal(err)
	}
	address := cmp.Or(os.Getenv("HELLO_ADDRESS"), "127.0.0.1") // In a cluster, set an address that other hosts can reach.
	listener, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, service) })
	go func() { log.Fatal(http.Serve(listener, nil)) }()
	port := listener.Addr().(*net.TCPAddr).Port
	id := fmt.Sprintf("%s-%d", service, port)

	go watch(ctx, client, "peers", readPeers)
	go watch(ctx, client, "greeting", readGreeting)
	leader := &lock{client: client, owner: id}
	for ctx.Err() == nil {
		if err := heartbeat(client, id, address, port); err != nil {
			log.Printf("heartbeat failed: %v", err)
		}
		if leader.poll() {
			log.Print("working") // Must take less than lockDelay minus timeout.
		}
		time.Sleep(time.Second)
	}

	if err := leader.release(); err != nil {
		log.Printf("failed to release the lock: %v", err)
	}
	cleanup, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := client.Agent().ServiceDeregisterOpts(id, new(api.QueryOptions).WithContext(cleanup)); err != nil {
		log.Printf("failed to deregister: %v", err)
	}
}

// heartbeat passes the TTL check. If that fails, the agent may not know the service, so it registers it.
func heartbeat(client *api.Client, id, address string, port int) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if client.Agent().UpdateTTLOpts("service:"+id, "", api.HealthPassing, new(api.QueryOptions).WithContext(ctx)) == nil {
		return nil
	}
	return client.Agent().ServiceRegisterOpts(&api.AgentServiceRegistration{
		Name: service, ID: id, Address: address, Port: port,
		Check: &api.AgentServiceCheck{TTL: "10s", Status: api.HealthPassing, DeregisterCriticalServiceAfter: "1m"},
	}, api.ServiceRegisterOpts{}.WithContext(ctx))
}

type query func(*api.Client, *api.QueryOptions) (string, *api.QueryMeta, error)

// watch repeats a blocking query and logs each new result. During an outage the last result stays in effect.
func watch(ctx context.Context, client *api.Client, name string, read query) {
	var index uint64
	var last string
	for {
		request, cancel := context.WithTimeout(ctx, 70*time.Second) // longer than the wait time and its jitter
		value, meta, err := read(client, (&api.QueryOptions{WaitIndex: index, WaitTime: time.Minute}).WithContext(request))
		cancel()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			log.Printf("failed to read %s: %v", name, err)
			index = 0
			time.Sleep(time.Second)
			continue
		}
		if value != last {
			log.Printf("%s: %s", name, value)
			last = value
		}
		if meta.LastIndex < index { // for example after a snapshot restore
			index = 0
		} else {
			index = meta.LastIndex
		}
	}
}

func readPeers(client *api.Client, options *api.QueryOptions) (string, *api.QueryMeta, error) {
	entries, meta, err := client.Health().Service(peer, "", true, options)
	var addresses []string
	for _, entry := range entries {
		host := entry.Service.Address
		if host == "" {
			host = entry.Node.Address
		}
		addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(entry.Service.Port)))
	}
	return fmt.Sprint(addresses), meta, err
}

func readGreeting(client *api.Client, options *api.QueryOptions) (string, *api.QueryMeta, error) {
	pair, meta, err := client.KV().Get(configKey, options)
	if pair == nil {
		return "hello", meta, err // the default
	}
	return string(pair.Value), meta, nil
}
