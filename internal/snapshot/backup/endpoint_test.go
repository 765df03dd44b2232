package backup_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"lictor/internal/snapshot/backup"
)

// mockedBucket opens a bucket whose requests all reach handler on loopback.
func mockedBucket(t *testing.T, c backup.BucketConfig, handler http.HandlerFunc) *backup.Bucket {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	c.Bucket, c.AccessKey, c.SecretKey = "vault", accessKey, secretKey
	b, err := backup.OpenBucket(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	b.ConnectTo(s.Listener.Addr().String())
	return b
}

func TestRequestAddress(t *testing.T) {
	for _, tc := range []struct{ endpoint, region, style, want string }{
		{"s3.amazonaws.com", "mx-central-1", "", "vault.s3.dualstack.mx-central-1.amazonaws.com/a"},
		{"s3.amazonaws.com", "xx-future-1", "", "vault.s3.dualstack.xx-future-1.amazonaws.com/a"},
		{"s3.xx-future-1.amazonaws.com", "xx-future-1", "", "vault.s3.xx-future-1.amazonaws.com/a"},
		{"s3.eu-west-1.amazonaws.com", region, "", "vault.s3.eu-west-1.amazonaws.com/a"},
		{"s3.eu-west-1.amazonaws.com", region, "path", "s3.eu-west-1.amazonaws.com/vault/a"},
		{"s3.us-west-2.amazonaws.com", region, "", "vault.s3.dualstack.eu-west-1.amazonaws.com/a"},
		{"s3-accelerate.amazonaws.com", region, "", "vault.s3-accelerate.amazonaws.com/a"},
		{"store.test:9000", region, "", "store.test:9000/vault/a"},
		{"store.test:9000", region, "host", "vault.store.test:9000/a"},
	} {
		c := backup.BucketConfig{Endpoint: "http://" + tc.endpoint, Region: tc.region, PathStyle: tc.style == "path", HostStyle: tc.style == "host"}
		b := mockedBucket(t, c, func(w http.ResponseWriter, r *http.Request) {
			if got := r.Host + r.URL.Path; got != tc.want {
				t.Errorf("%+v: got %s", tc, got)
			}
			if tc.region == region && !validSignature(r) {
				t.Errorf("%+v: bad signature", tc)
			}
			w.WriteHeader(http.StatusNoContent)
		})
		if err := b.Remove(t.Context(), "a"); err != nil {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

func TestOnlyTheStartOfAMultipartUploadNamesTheEncryption(t *testing.T) {
	f, _ := startS3(t)
	c := backup.BucketConfig{Endpoint: "http://store.test", Region: region, KMS: true, KMSKey: "key"}
	b := mockedBucket(t, c, func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"X-Amz-Server-Side-Encryption", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"} {
			if got := r.Header.Get(name); (got != "") != r.URL.Query().Has("uploads") {
				t.Errorf("%s %s has %s: %q", r.Method, r.URL, name, got)
			}
		}
		f.ServeHTTP(w, r)
	})
	if _, err := b.Put(t.Context(), "a", func(w io.Writer) error { _, err := w.Write(make([]byte, 17<<20)); return err }); err != nil {
		t.Fatal(err)
	}
}
