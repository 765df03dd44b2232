package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/test/kit/tier"
)

// firstBytes runs a command whose connection leads to a recorder, whatever its address. It returns what the command sends first.
func firstBytes(t *testing.T, args []string, env map[string]string) string {
	client, recorder := net.Pipe()
	seen := make(chan string, 1)
	go func() {
		defer recorder.Close()
		buffer := make([]byte, 4096)
		n, _ := recorder.Read(buffer)
		seen <- string(buffer[:n])
	}()
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
	c := &cli.Console{Out: io.Discard, Err: io.Discard, Getenv: func(name string) string { return env[name] }, Transport: transport}
	run(t.Context(), c, append([]string{"catalog", "datacenters", "-token=secret-token"}, args...))
	client.Close()
	return <-seen
}

func TestTokenIsSentInPlaintextOnlyWhereNothingSuggestsTLS(t *testing.T) {
	tier.Slow(t)
	t.Chdir(t.TempDir())
	s := newScript(t)
	s.run("lictor tls ca create")
	s.run("lictor tls cert create -cli")
	const keyPair = "-client-cert=dc1-cli-consul-0.pem -client-key=dc1-cli-consul-0-key.pem"
	settings := map[string]string{ // by flag
		"ca-file": "-ca-file=consul-agent-ca.pem", "ca-path": "-ca-path=.", "client-cert": keyPair, "client-key": keyPair, "tls-server-name": "-tls-server-name=a",
	}
	var flags []string
	cli.ClientFlagSet().VisitAll(func(f *flag.Flag) { flags = append(flags, f.Name) })
	requireRows(t, flags, settings, map[string][]string{
		"not about TLS": {"http-addr", "token", "token-file", "datacenter", "namespace", "partition", "stale"},
	})
	settings["none"], settings["CONSUL_HTTP_SSL_VERIFY"] = "", ""

	for setting, args := range settings {
		for _, ssl := range []string{"", "true", "false"} {
			env := map[string]string{"LICTOR_PUBLIC_DIR": "none", "CONSUL_HTTP_SSL": ssl, setting: "false"}
			for _, scheme := range []string{"", "http://", "https://"} {
				for _, port := range []int{443, 8443, 8500, 8501} {
					implied := port == 443 || (port != 8500 && setting != "none")
					wantTLS := scheme == "https://" || ssl == "true" || (scheme == "" && ssl == "" && implied)
					for _, host := range []string{"agent.test:%d/consul", "::1:%d"} {
						env["CONSUL_HTTP_ADDR"] = scheme + fmt.Sprintf(host, port)
						got := firstBytes(t, strings.Fields(args), env)
						if isTLS := strings.HasPrefix(got, "\x16\x03"); isTLS != wantTLS || strings.Contains(got, "secret-token") == wantTLS {
							t.Errorf("%s with the setting %s and CONSUL_HTTP_SSL=%s: sent %.20q", env["CONSUL_HTTP_ADDR"], setting, ssl, got)
						}
					}
				}
			}
		}
	}
}
