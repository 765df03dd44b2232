//go:build e2e && linux

package meshtraffic

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func forEachProtocol(t *testing.T, test func(t *testing.T, protocol string)) {
	t.Parallel()
	for _, protocol := range []string{"http", "http2"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			test(t, protocol)
		})
	}
}

func TestCanary(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) { runCanary(t, options{protocol: protocol}, 0, 10, 50, 90, 100) })
}

// runCanary gives the canary each percentage in turn. The splitter sets a header that tells the backends which weights chose them.
func runCanary(t *testing.T, o options, percentages ...int) {
	m := startMesh(t, o)
	m.permit("web", denyAdmin)
	m.write(`Kind = "service-resolver", Name = "api", DefaultSubset = "stable"
		Subsets { stable { Filter = "Service.Meta.version == stable" }, canary { Filter = "Service.Meta.version == canary" } }`)
	stable, canary := startBackend(t, o.protocol), startBackend(t, o.protocol)
	m.startAPI("stable", stable.port)
	m.startAPI("canary", canary.port)
	web := m.startWeb()
	checkRequests(t, web.upstream)
	checkDenial(t, web.upstream)
	stop := startLoad(t, web.upstream, stable, canary)
	stable.serves(t, 100)

	for _, percent := range percentages {
		step := strconv.Itoa(percent)
		m.write(`Kind = "service-splitter", Name = "api", Splits = [
			{ Weight = %d, ServiceSubset = "stable", RequestHeaders { Set { "X-Step" = %[3]q } } },
			{ Weight = %[2]d, ServiceSubset = "canary", RequestHeaders { Set { "X-Step" = %[3]q } } },
		]`, 100-percent, percent, step)
		eventually(t, "requests follow the splitter", func() error { return atLeast(stable.count(step)+canary.count(step), 600) })
	}
	total := func() (n int) {
		for _, percent := range percentages {
			n += stable.count(strconv.Itoa(percent))
		}
		return n + stable.count("")
	}
	before := total()
	stop()
	if total() != before {
		t.Errorf("the stable version got %d requests after the canary had reached 100%%", total()-before)
	}
	if canary.count("") > 0 {
		t.Errorf("the canary got %d requests without a splitter", canary.count(""))
	}
	for _, percent := range percentages {
		step, p := strconv.Itoa(percent), float64(percent)/100
		got, n := float64(canary.count(step)), float64(stable.count(step)+canary.count(step))
		if math.Abs(got-n*p) > 6*math.Sqrt(n*p*(1-p)) { // six standard deviations
			t.Errorf("at %d%%, the canary got %.0f of %.0f requests", percent, got, n)
		}
	}
}

func TestDrain(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		m := startMesh(t, options{protocol: protocol})
		m.permit("web", denyAdmin)
		leaving, staying := startBackend(t, protocol), startBackend(t, protocol)
		proxy := m.startAPI("leaving", leaving.port)
		web := m.startWeb()
		stop := startLoad(t, web.upstream, leaving, staying)
		held := make(chan error, 1)
		go func() { held <- expectStatus(web.upstream, "/held", http.StatusOK) }()
		eventually(t, "a slow request is in flight", func() error { return atLeast(int(leaving.held.Load()), 1) })
		m.startAPI("staying", staying.port)
		staying.serves(t, 100)
		leaving.serves(t, 100)

		m.cli("maint", "-enable", "-service=leaving")
		var last int
		eventually(t, "the instance in maintenance gets no requests", func() error {
			last = leaving.count("")
			staying.serves(t, 200)
			return atLeast(last, leaving.count(""))
		})
		must(t, proxy.Signal(syscall.SIGTERM))
		eventually(t, "the proxy closes its listener", func() error {
			conn, err := net.Dial("tcp", proxy.public)
			if err != nil {
				return nil
			}
			return errors.Join(errors.New("it is open"), conn.Close())
		})
		close(leaving.release)
		must(t, <-held)
		expectCleanExit(t, proxy.Process)
		staying.serves(t, 200)
		stop()
		if leaving.count("") != last {
			t.Errorf("the drained instance got %d more requests", leaving.count("")-last)
		}
	})
}

// The instance's health check still passes, so callers learn of the stop only from their connections.
func TestStopWithoutMaintenance(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		m := startMesh(t, options{protocol: protocol})
		m.permit("web", denyAdmin)
		leaving, staying := startBackend(t, protocol), startBackend(t, protocol)
		proxy := m.startAPI("leaving", leaving.port)
		m.startAPI("staying", staying.port)
		stop := startLoad(t, m.startWeb().upstream, leaving, staying)
		leaving.serves(t, 100)
		staying.serves(t, 100)
		must(t, proxy.Signal(syscall.SIGTERM))
		expectCleanExit(t, proxy.Process)
		staying.serves(t, 200)
		stop()
	})
}

// New instances make the proxy of web open connections, while its certificate is from the old root and after its renewal.
func TestCARotation(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{protocol: "http"})
	m.permit("web", denyAdmin)
	first, during, after := startBackend(t, "http"), startBackend(t, "http"), startBackend(t, "http")
	for _, b := range []*backend{first, during, after} {
		b.delay.Store(int64(50 * time.Millisecond)) // agents take up to 30 s to renew a certificate
	}
	api := m.startAPI("first", first.port)
	web := m.startWeb()
	stop := startLoad(t, web.upstream, first, during, after)
	first.serves(t, 50)
	oldRoot := m.clientTLS("web").Certificates[0].Leaf.AuthorityKeyId

	m.cli("connect", "ca", "set-config", "-config-file",
		writeFile(t, "ca.json", `{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}`))
	m.startAPI("during", during.port)
	during.serves(t, 50)
	awaitRenewal(m, api, oldRoot)
	renewed := awaitRenewal(m, web, oldRoot)
	m.startAPI("after", after.port)
	after.serves(t, 50)
	first.serves(t, 50)
	stop()
	got, want := after.clientCert.Load().(string), fmt.Sprintf("Hash=%x", sha256.Sum256(renewed.Raw))
	if !strings.Contains(got, want) {
		t.Errorf("X-Forwarded-Client-Cert is %q, want the renewed certificate, %s", got, want)
	}
}

// awaitRenewal returns the certificate of a proxy's public listener once another key has signed it.
func awaitRenewal(m *mesh, s sidecar, oldKeyID []byte) (certificate *x509.Certificate) {
	m.t.Helper()
	config := m.clientTLS("web")
	eventually(m.t, "a proxy has a certificate from the new root", func() error {
		conn, err := tls.Dial("tcp", s.public, config)
		if err != nil {
			return err
		}
		defer conn.Close()
		certificate = conn.ConnectionState().PeerCertificates[0]
		if bytes.Equal(certificate.AuthorityKeyId, oldKeyID) {
			return errors.New("it has the old certificate")
		}
		return nil
	})
	return certificate
}
