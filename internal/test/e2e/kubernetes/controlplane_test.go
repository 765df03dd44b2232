//go:build e2e && linux

package kubernetes

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"lictor/internal/foundation/pki"
)

// The node lifecycle controller is left out: it would evict the pods of nodes that send no heartbeats.
const controllers = "statefulset,deployment,replicaset,daemonset,job,endpointslice,disruption,garbagecollector," +
	"serviceaccount,root-ca-cert-publisher,persistentvolume-binder,pvc-protection"

const kubeconfigFormat = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: apiserver.crt}}]
users: [{name: admin, user: {token: %q}}]
`

const corefile = `.:53 {
	bind ` + hostIP + `
	errors
	kubernetes cluster.local {
		kubeconfig kubeconfig test
	}
}
consul:53 {
	bind ` + hostIP + `
	forward . ` + lictorDNSIP + `
}
`

// cluster is the control plane, with the stand-ins for the nodes. They run until the test process ends.
type cluster struct {
	*apiClient
	dir     string
	kubelet *kubelet

	apiServer   *exec.Cmd
	controllers []*exec.Cmd
	// apiInUse is held for reading by each test, and for writing by a test that restarts the API server.
	apiInUse sync.RWMutex
}

func (c *cluster) kubeconfig() string { return filepath.Join(c.dir, "kubeconfig") }

func startCluster(dir string) (*cluster, error) {
	c := &cluster{dir: dir}
	token := rand.Text()
	if err := errors.Join(createBridge(), c.writeFiles(token)); err != nil {
		return nil, err
	}
	if _, err := c.start("etcd", "--logger=zap", "--log-level=warn"); err != nil {
		return nil, err
	}
	if err := c.startAPIServer(); err != nil {
		return nil, err
	}
	err := retry(pollInterval, func() (err error) {
		c.apiClient, err = newAPIClient(filepath.Join(dir, "apiserver.crt"), token)
		if err != nil {
			return err
		}
		return c.get("/readyz", nil)
	})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(c.createNodes(), c.createVolumes(), c.startControllers()); err != nil {
		return nil, err
	}
	if _, err := c.start("coredns"); err != nil {
		return nil, err
	}
	c.kubelet = startKubelet(c.apiClient, dir)
	go proxyServices(c.apiClient)
	return c, nil
}

func (c *cluster) writeFiles(token string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	cert, certKey, err := newAPICertificate()
	if err != nil {
		return err
	}
	write := func(name, text string) error { return os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600) }
	return errors.Join(
		os.Mkdir(filepath.Join(c.dir, "logs"), 0o755),
		write("signing.key", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))),
		write("apiserver.crt", cert),
		write("apiserver.key", certKey),
		write("tokens.csv", token+",admin,admin,system:masters\n"),
		write("kubeconfig", fmt.Sprintf(kubeconfigFormat, apiURL, token)),
		write("Corefile", corefile),
	)
}

// newAPICertificate returns a self-signed certificate that pods with a moved clock accept. The API server's own would last a year.
func newAPICertificate() (certPEM, keyPEM string, err error) {
	key, keyPEM, err := pki.NewPKCS8Key()
	if err != nil {
		return "", "", err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "kube-apiserver"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(30, 0, 0),
		IsCA: true, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		IPAddresses: []net.IP{net.ParseIP(hostIP)},
	}
	certPEM, err = pki.Sign(template, template, key.Public(), key)
	return certPEM, keyPEM, err
}

func (c *cluster) startAPIServer() (err error) {
	c.apiServer, err = c.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=.",
		"--bind-address="+hostIP, "--advertise-address="+hostIP, "--secure-port="+apiPort, "--service-cluster-ip-range="+serviceRange,
		"--authorization-mode=RBAC", "--token-auth-file=tokens.csv", "--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=signing.key", "--service-account-signing-key-file=signing.key")
	return err
}

func (c *cluster) startControllers() error {
	manager, managerErr := c.start("kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
		"--controllers="+controllers, "--root-ca-file=apiserver.crt", "--pvclaimbinder-sync-period=2s", "--flex-volume-plugin-dir=plugins")
	scheduler, schedulerErr := c.start("kube-scheduler", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")
	c.controllers = []*exec.Cmd{manager, scheduler}
	return errors.Join(managerErr, schedulerErr)
}

// killAPIServer also kills the controllers, which would otherwise back off for over a minute before they watch again.
func (c *cluster) killAPIServer() {
	for _, cmd := range append(c.controllers, c.apiServer) {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

func (c *cluster) restartAPIServer() error {
	if err := c.startAPIServer(); err != nil {
		return err
	}
	if err := retry(pollInterval, func() error { return c.get("/readyz", nil) }); err != nil {
		return err
	}
	return c.startControllers()
}

func (c *cluster) start(program string, args ...string) (*exec.Cmd, error) {
	output, err := openLog(c.dir, "system", program)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	cmd := c.command(program, args...)
	cmd.Stdout, cmd.Stderr = output, output
	return cmd, cmd.Start()
}

// command prepares a program that sees none of the user's own Kubernetes, Helm or proxy settings.
func (c *cluster) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = c.dir
	cmd.Env = []string{"HOME=" + c.dir, "TMPDIR=" + c.dir, "KUBECONFIG=" + c.kubeconfig()}
	return cmd
}

// run runs kubectl or helm with the given standard input, and returns its standard output.
func (c *cluster) run(input, program string, args ...string) (string, error) {
	cmd := c.command(program, args...)
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, &stderr)
	}
	return string(out), nil
}
