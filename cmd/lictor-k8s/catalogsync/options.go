package catalogsync

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/internal/apiclient"
)

// The values of -node-port-sync-type.
const (
	externalFirst = "ExternalFirst"
	externalOnly  = "ExternalOnly"
	internalOnly  = "InternalOnly"
)

// rules decide which Services are registered, and how.
type rules struct {
	cluster         string
	tag, prefix     string
	namespaceSuffix bool
	defaultSync     bool
	allow, deny     []string
	clusterIP       bool
	loadBalancerPod bool
	nodeAddress     string
}

type options struct {
	rules
	node          string
	takeOver      bool
	sessionTTL    time.Duration
	criticalAfter time.Duration
	restoreGrace  time.Duration

	agent      apiclient.Config
	tokenFile  string
	kubeconfig string
	listen     string
	logLevel   slog.Level
	logJSON    bool
}

// renewInterval is the time between session renewals, and between probes of the API server.
func (o *options) renewInterval() time.Duration { return o.sessionTTL / 3 }

// resignAfter is how long a leader may be unable to work before it releases the lock.
func (o *options) resignAfter() time.Duration { return 3 * o.sessionTTL }

func (o *options) flags() *flag.FlagSet {
	fs := flag.NewFlagSet("lictor-k8s sync", flag.ContinueOnError)
	fs.StringVar(&o.node, "consul-node-name", "k8s-sync", "Catalog node for the instances. Each Kubernetes cluster needs its own.")
	fs.StringVar(&o.tag, "consul-k8s-tag", "k8s", "Tag of every instance.")
	fs.StringVar(&o.prefix, "consul-service-prefix", "", "Prefix of service names.")
	fs.BoolVar(&o.namespaceSuffix, "add-k8s-namespace-suffix", true, "Append -NAMESPACE to service names.")
	fs.BoolVar(&o.defaultSync, "k8s-default-sync", true, "Register Services that have no service-sync annotation.")
	fs.Func("allow-k8s-namespace", "Register Services in this `namespace`. Repeatable. (default *)", appendTo(&o.allow))
	fs.Func("deny-k8s-namespace", "Ignore this `namespace`, even if it is allowed. Repeatable. (default kube-system and kube-public)", appendTo(&o.deny))
	fs.BoolVar(&o.clusterIP, "sync-clusterip-services", true, "Register the pods of ClusterIP and headless Services.")
	fs.BoolVar(&o.loadBalancerPod, "sync-lb-services-endpoints", false, "Register the pods of LoadBalancer Services instead of the load balancer.")
	fs.StringVar(&o.nodeAddress, "node-port-sync-type", externalFirst, "Node address for NodePort Services: ExternalFirst, ExternalOnly or InternalOnly.")
	fs.StringVar(&o.cluster, "cluster-id", "", "Identity of this Kubernetes cluster. (default the UID of the namespace kube-system)")
	fs.BoolVar(&o.takeOver, "take-over", false, "Remove consul-k8s's instances with this node and tag that match no endpoint of this cluster.")
	fs.DurationVar(&o.sessionTTL, "session-ttl", 10*time.Second, "TTL of the leader's session, at least session_ttl_min. Failover takes up to twice as long.")
	fs.DurationVar(&o.criticalAfter, "critical-after", 0, "Make the node critical once no sync has run for this long. 0 means never.")
	fs.DurationVar(&o.restoreGrace, "restore-grace", 5*time.Minute, "How long to postpone removals after Kubernetes was restored from a backup.")
	fs.StringVar(&o.kubeconfig, "kubeconfig", "", "Path of a kubeconfig file. (default KUBECONFIG, or else the pod's service account)")
	fs.StringVar(&o.listen, "listen", ":8080", "Address for /health/live, /health/ready and /metrics.")
	fs.TextVar(&o.logLevel, "log-level", slog.LevelInfo, "Log `level`: debug, info, warn or error.")
	fs.BoolVar(&o.logJSON, "log-json", false, "Write logs as JSON.")
	fromEnv := func(p *string, name, variable, usage string) {
		fs.StringVar(p, name, os.Getenv(variable), usage+" Also "+variable+".")
	}
	fromEnv(&o.agent.Address, "http-addr", "CONSUL_HTTP_ADDR", "Address of Lictor's HTTP API.")
	fromEnv(&o.tokenFile, "token-file", "CONSUL_HTTP_TOKEN_FILE", "File with the ACL token, which may change. Overrides CONSUL_HTTP_TOKEN.")
	fromEnv(&o.agent.TLS.CAFile, "ca-file", "CONSUL_CACERT", "CA certificates for HTTPS.")
	fromEnv(&o.agent.TLS.CertFile, "client-cert", "CONSUL_CLIENT_CERT", "Client certificate for HTTPS.")
	fromEnv(&o.agent.TLS.KeyFile, "client-key", "CONSUL_CLIENT_KEY", "Key of the client certificate.")
	fromEnv(&o.agent.TLS.ServerName, "tls-server-name", "CONSUL_TLS_SERVER_NAME", "Name to verify in the server's certificate.")
	return fs
}

func appendTo(list *[]string) func(string) error {
	return func(value string) error {
		if strings.ContainsAny(value, ", ") {
			return errors.New("repeat the flag for each namespace")
		}
		*list = append(*list, value)
		return nil
	}
}

// parseOptions reads the arguments and the environment. For -help it prints to help and returns flag.ErrHelp.
func parseOptions(args []string, help io.Writer) (*options, error) {
	o := &options{}
	fs := o.flags()
	fs.SetOutput(io.Discard)
	err := fs.Parse(args)
	if errors.Is(err, flag.ErrHelp) {
		fs.SetOutput(help)
		fs.Usage()
	}
	if err != nil {
		return nil, err
	}
	if fs.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q; write boolean flags as -name=false", fs.Arg(0))
	}
	if o.allow == nil {
		o.allow = []string{"*"}
	}
	if o.deny == nil {
		o.deny = []string{"kube-system", "kube-public"}
	}
	o.agent.Token = strings.TrimSpace(os.Getenv("CONSUL_HTTP_TOKEN"))
	o.agent.Secure = o.agent.ImpliesTLS()
	if value := os.Getenv("CONSUL_HTTP_SSL"); value != "" {
		o.agent.Secure, err = strconv.ParseBool(value)
		if err != nil {
			return nil, fmt.Errorf("CONSUL_HTTP_SSL is %q, but must be true or false", value)
		}
	}
	return o, o.validate()
}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,127}$`)

const validNameText = "up to 128 letters, digits, dots, dashes and underscores, beginning with a letter or digit"

func (o *options) validate() error {
	for _, namespace := range o.deny {
		if namespace != "*" && strings.ContainsAny(namespace, "*?[") {
			return fmt.Errorf("-deny-k8s-namespace=%s would deny nothing, because only * alone is a wildcard: repeat the flag for each namespace", namespace)
		}
	}
	switch {
	case !validName.MatchString(o.node):
		return errors.New("-consul-node-name must be " + validNameText)
	case o.cluster != "" && !validName.MatchString(o.cluster):
		return errors.New("-cluster-id must be " + validNameText)
	case o.prefix != "" && !validName.MatchString(o.prefix):
		return errors.New("-consul-service-prefix must be " + validNameText)
	case o.tag == "":
		return errors.New("-consul-k8s-tag must not be empty")
	case !slices.Contains([]string{externalFirst, externalOnly, internalOnly}, o.nodeAddress):
		return fmt.Errorf("-node-port-sync-type is %q, but must be ExternalFirst, ExternalOnly or InternalOnly", o.nodeAddress)
	case o.sessionTTL < time.Second || o.sessionTTL > time.Hour:
		return errors.New("-session-ttl must be between 1s and 1h")
	case o.criticalAfter != 0 && (o.criticalAfter < 3*o.sessionTTL || o.criticalAfter > 24*time.Hour):
		return fmt.Errorf("-critical-after must be 0, or between %s (three times -session-ttl, to allow for a failover) and 24h", 3*o.sessionTTL)
	case o.restoreGrace < 0:
		return errors.New("-restore-grace must not be negative")
	}
	return nil
}
