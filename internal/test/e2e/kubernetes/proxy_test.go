//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"
)

// routes maps the address and port of a Service to those of its ready endpoints.
type routes map[string][]string

// proxyServices stands in for kube-proxy, for TCP only. While the API server is down it keeps the last routes. It never returns.
func proxyServices(api *apiClient) {
	var current atomic.Pointer[routes]
	listening := map[string]bool{}
	for ; ; time.Sleep(2 * pollInterval) {
		latest, err := readRoutes(api)
		if err != nil {
			continue
		}
		current.Store(&latest)
		for address := range latest {
			if !listening[address] {
				listening[address] = true
				go serveRoute(address, &current)
			}
		}
	}
}

func readRoutes(api *apiClient) (routes, error) {
	services, err := list[service](api, "/api/v1/services?resourceVersion=0")
	if err != nil {
		return nil, err
	}
	slices, err := list[endpointSlice](api, "/apis/discovery.k8s.io/v1/endpointslices?resourceVersion=0")
	if err != nil {
		return nil, err
	}
	result := routes{}
	for _, s := range services {
		for _, port := range s.Spec.Ports {
			if port.Protocol == "TCP" && net.ParseIP(s.Spec.ClusterIP) != nil {
				result[fmt.Sprintf("%s:%d", s.Spec.ClusterIP, port.Port)] = readyEndpoints(s, port.Name, slices)
			}
		}
	}
	return result, nil
}

func readyEndpoints(s service, portName string, slices []endpointSlice) (addresses []string) {
	for _, slice := range slices {
		if slice.Metadata.Namespace != s.Metadata.Namespace || slice.Metadata.Labels["kubernetes.io/service-name"] != s.Metadata.Name {
			continue
		}
		for _, port := range slice.Ports {
			for _, endpoint := range slice.Endpoints {
				if port.Name == portName && endpoint.Conditions.Ready {
					addresses = append(addresses, fmt.Sprintf("%s:%d", endpoint.Addresses[0], port.Port))
				}
			}
		}
	}
	return addresses
}

func serveRoute(address string, current *atomic.Pointer[routes]) {
	listener, err := net.Listen("tcp", address)
	for err == nil {
		var client net.Conn
		client, err = listener.Accept()
		if err == nil {
			go forward(client, (*current.Load())[address])
		}
	}
	log.Fatalf("failed to proxy %s: %v", address, err)
}

func forward(client net.Conn, endpoints []string) {
	defer client.Close()
	if len(endpoints) == 0 {
		return
	}
	backend, err := net.DialTimeout("tcp", endpoints[rand.IntN(len(endpoints))], 2*time.Second)
	if err != nil {
		return
	}
	go func() {
		defer backend.Close()
		_, _ = io.Copy(backend, client)
	}()
	_, _ = io.Copy(client, backend)
}
