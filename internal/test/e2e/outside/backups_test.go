//go:build e2e && linux

package outside

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"
)

// backups returns work that waits for the next scheduled backup.
func (h *host) backups(storage string, settings object) work {
	h.agent.Set(object{"snapshot_agent": object{"snapshot": object{"interval": "2s"}, storage: settings}})
	return advances(logged(h.agent, "backup saved and verified"), 5*time.Second, nil)
}

func backupFolder(h *host, f fault) work {
	path, _ := h.folder(f, nil)
	return h.backups("local_storage", object{"path": path})
}

func backupFile(h *host, _ fault) work {
	dir, _ := h.share()
	return h.besideScriptCheck(h.backups("local_storage", object{"path": dir}))
}

// bucket returns a mock of S3 whose listing is always empty.
func bucket() http.HandlerFunc {
	var objects sync.Map
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		stored, found := objects.Load(r.URL.Path)
		switch {
		case r.Method == http.MethodPut:
			objects.Store(r.URL.Path, body)
			w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(body)))
		case r.Method == http.MethodDelete:
			objects.Delete(r.URL.Path)
			w.WriteHeader(http.StatusNoContent)
		case found:
			w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(stored.([]byte))))
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(stored.([]byte)))
		case strings.Trim(r.URL.Path, "/") == "bucket":
			fmt.Fprint(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}
}

func (h *host) bucketBackups(f fault, credentials object) work {
	settings := object{"s3_region": "region", "s3_bucket": "bucket", "s3_endpoint": h.web(f, "https", bucket())}
	maps.Copy(settings, credentials)
	return h.backups("aws_storage", settings)
}

func s3Backups(h *host, f fault) work {
	return h.bucketBackups(f, object{"access_key_id": "id", "secret_access_key": "secret"})
}

// instanceMetadata gives backups their credentials. These expire at once, so that each request to S3 needs new ones.
func instanceMetadata(h *host, f fault) work {
	h.setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", h.web(f, "http", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": "token", "Expiration": %q}`, time.Now().Format(time.RFC3339))
	}))
	return h.bucketBackups("", nil)
}
