//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// nginxConfig keeps the proxy's defaults, such as buffering and no X-Forwarded-For. Root is the only user in the namespace.
const nginxConfig = `user root; daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off; gzip on; gzip_types application/json;
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
	server { listen %s; location / { proxy_pass %s; } }
}`

func startNginx(t *testing.T, a *proccluster.Agent) (url string) {
	dir, address := t.TempDir(), testport.Addr(t)
	config := filepath.Join(dir, "nginx.conf")
	proccluster.Must(t, os.WriteFile(config, fmt.Appendf(nil, nginxConfig, address, a.URL), 0o600))
	nginx := proccluster.StartProcess(t, "nginx", proccluster.Command{Path: "nginx", Args: []string{"-e", "stderr", "-p", dir, "-c", config}})
	proccluster.Must(t, nginx.WaitListening(address))
	return "http://" + address
}

// behindNginx lists a prefix, and writes, reads and watches keys of three sizes, with and without gzip.
func behindNginx(t *testing.T, server *proccluster.Agent) client {
	values := storePrefix(t, server, "export", 3)
	return func(a *proccluster.Agent) error {
		url := startNginx(t, a)
		for _, gzip := range []bool{true, false} {
			api := proccluster.NewAPI(url, nil)
			if !gzip {
				api.Header = http.Header{"Accept-Encoding": {"identity"}}
			}
			r, err := api.Do(t.Context(), "GET", "/v1/kv/export?recurse", "")
			if err := cmp.Or(err, hasValues(r.Body, values...)); err != nil {
				return fmt.Errorf("list, gzip %t: %w", gzip, err)
			}
			for _, size := range []int{16, 16 << 10, maxValueSize} {
				if err := watchKey(t.Context(), api, size); err != nil {
					return fmt.Errorf("key of %d bytes, gzip %t: %w", size, gzip, err)
				}
			}
		}
		return nil
	}
}

// watchKey writes and reads a key, and expects a blocking query to return the next write.
func watchKey(ctx context.Context, api *proccluster.API, size int) error {
	first, second := newValue(size), newValue(size)
	if err := api.Put("watched", first); err != nil {
		return err
	}
	r, err := api.Do(ctx, "GET", "/v1/kv/watched", "")
	if err := cmp.Or(err, hasValues(r.Body, first)); err != nil {
		return err
	}
	written := make(chan error, 1)
	time.AfterFunc(50*time.Millisecond, func() { written <- api.Put("watched", second) }) // either order is valid
	r, err = api.Do(ctx, "GET", "/v1/kv/watched?index="+r.Header.Get("X-Consul-Index"), "")
	return cmp.Or(<-written, err, hasValues(r.Body, second))
}
