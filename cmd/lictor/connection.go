package main

import (
	"cmp"
	"flag"
	"fmt"
	"strconv"
	"strings"

	"lictor/cmd/lictor/client"
	"lictor/internal/textfile"
)

// connection holds a command's HTTP client flags. Empty values fall back to the environment.
type connection struct {
	console    *console
	addr       string
	token      string
	tokenFile  string
	caFile     string
	caPath     string
	clientCert string
	clientKey  string
	serverName string
	datacenter string
	namespace  string
	partition  string
	stale      bool
}

// clientFlags declares the flags shared by all commands that call the HTTP API.
func (c *console) clientFlags(fs *flag.FlagSet) *connection {
	cn := &connection{console: c}
	fs.StringVar(&cn.addr, "http-addr", "", "Agent HTTP `address`: host:port, http://host:port, https://host:port or unix://PATH. Environment: CONSUL_HTTP_ADDR. Default: "+client.DefaultAddress+".")
	fs.StringVar(&cn.token, "token", "", "ACL `token` for the request. Environment: CONSUL_HTTP_TOKEN.")
	fs.StringVar(&cn.tokenFile, "token-file", "", "Read the ACL token from this `file`. Environment: CONSUL_HTTP_TOKEN_FILE.")
	fs.StringVar(&cn.caFile, "ca-file", "", "CA certificate `file` for verifying the agent. Environment: CONSUL_CACERT.")
	fs.StringVar(&cn.caPath, "ca-path", "", "CA certificate `directory` for verifying the agent. Environment: CONSUL_CAPATH.")
	fs.StringVar(&cn.clientCert, "client-cert", "", "Client certificate `file` for mutual TLS. Environment: CONSUL_CLIENT_CERT.")
	fs.StringVar(&cn.clientKey, "client-key", "", "Private key `file` for -client-cert. Environment: CONSUL_CLIENT_KEY.")
	fs.StringVar(&cn.serverName, "tls-server-name", "", "The `name` to expect in the agent's certificate. Environment: CONSUL_TLS_SERVER_NAME.")
	fs.StringVar(&cn.datacenter, "datacenter", "", "The `datacenter` to query. Default: the agent's datacenter.")
	fs.StringVar(&cn.namespace, "namespace", "", "Passed to the agent for compatibility; namespaces are not supported. Environment: CONSUL_NAMESPACE.")
	fs.StringVar(&cn.partition, "partition", "", "The admin `partition`, for compatibility. Only the default partition exists.")
	fs.BoolVar(&cn.stale, "stale", false, "Allow any server to respond, not only the leader. The result may be stale.")
	return cn
}

// client builds an API client from the flags and the environment.
func (cn *connection) client() (*client.Client, error) {
	env := cn.console.getenv
	token, err := cn.secret()
	if err != nil {
		return nil, err
	}
	config := client.Config{
		Address:    cmp.Or(cn.addr, env("CONSUL_HTTP_ADDR")),
		Token:      token,
		Namespace:  cmp.Or(cn.namespace, env("CONSUL_NAMESPACE")),
		Partition:  cn.partition,
		Datacenter: cn.datacenter,
		Stale:      cn.stale,
		TLS: client.TLS{
			CAFile:     cmp.Or(cn.caFile, env("CONSUL_CACERT")),
			CAPath:     cmp.Or(cn.caPath, env("CONSUL_CAPATH")),
			CertFile:   cmp.Or(cn.clientCert, env("CONSUL_CLIENT_CERT")),
			KeyFile:    cmp.Or(cn.clientKey, env("CONSUL_CLIENT_KEY")),
			ServerName: cmp.Or(cn.serverName, env("CONSUL_TLS_SERVER_NAME")),
		},
		Hint: cn.hint(),
	}
	config.User, config.Password, _ = strings.Cut(env("CONSUL_HTTP_AUTH"), ":")
	config.Secure = cn.console.boolEnv("CONSUL_HTTP_SSL", false)
	config.TLS.SkipVerify = !cn.console.boolEnv("CONSUL_HTTP_SSL_VERIFY", true)
	cl, err := client.New(config)
	if err != nil {
		return nil, failf("Error connecting to Consul agent: %w", err)
	}
	return cl, nil
}

// secret returns the ACL token. Flags override the environment; within each, a non-empty token file overrides a literal
// token.
func (cn *connection) secret() (string, error) {
	env := cn.console.getenv
	file, token := cn.tokenFile, cmp.Or(cn.token, env("CONSUL_HTTP_TOKEN"))
	if file == "" && cn.token == "" {
		file = env("CONSUL_HTTP_TOKEN_FILE")
	}
	if file == "" {
		return token, nil
	}
	content, err := textfile.Read(file)
	if err != nil {
		return "", failf("Error connecting to Consul agent: Error loading token file %s : %w", file, err)
	}
	return cmp.Or(strings.TrimSpace(string(content)), token), nil
}

// hint returns advice for an unreachable agent, or "" if -http-addr was given.
func (cn *connection) hint() string {
	switch addr := cn.console.getenv("CONSUL_HTTP_ADDR"); {
	case cn.addr != "":
		return ""
	case addr != "":
		return fmt.Sprintf("The address %s is from CONSUL_HTTP_ADDR. Check that an agent is running there, or override it with -http-addr.", addr)
	default:
		return "Is an agent running at " + client.DefaultAddress + "? Start one with 'lictor agent', or set another address with -http-addr or CONSUL_HTTP_ADDR."
	}
}

// boolEnv reads a boolean environment variable. An invalid value counts as unset, with a warning, so that a typo never
// disables certificate verification.
func (c *console) boolEnv(name string, fallback bool) bool {
	text := c.getenv(name)
	if text == "" {
		return fallback
	}
	v, err := strconv.ParseBool(text)
	if err != nil {
		c.warnf("Warning: %s is %q, not true or false: using %t\n", name, text, fallback)
		return fallback
	}
	return v
}
