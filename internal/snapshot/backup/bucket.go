package backup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"lictor/internal/auth/awsiam"
	"lictor/internal/foundation/textfile"
	"lictor/internal/foundation/tlsconfig"
)

// BucketConfig configures an S3 destination. Empty strings select the S3 defaults.
type BucketConfig struct {
	Bucket, Prefix, Region string
	Endpoint               string // host, host:port or URL
	CAFile                 string // PEM CA bundle for the endpoint; "" means the system roots
	AccessKey, SecretKey   string // "" uses the environment, ~/.aws/credentials or instance metadata
	PathStyle              bool   // put the bucket in the URL path
	HostStyle              bool   // put the bucket in the host name; with neither style, only AWS, Google and Aliyun get that
	Encrypt                bool   // server-side encryption with S3-managed keys
	KMS                    bool   // server-side encryption with KMS
	KMSKey                 string
}

// maxCopySize is the largest object that S3 copies in one request.
const maxCopySize = 5 << 30

const defaultEndpoint = "s3.amazonaws.com"

// A Bucket is a Store in S3 or an S3-compatible service.
type Bucket struct {
	client    *minio.Client
	conf      BucketConfig
	transport *http.Transport
}

// SplitEndpoint returns an endpoint's host, with its port if any, and whether it uses TLS.
func SplitEndpoint(text string) (host string, secure bool, err error) {
	if text == "" {
		return defaultEndpoint, true, nil
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return "", false, errors.New("is not a valid host address")
	case u.Scheme != "http" && u.Scheme != "https":
		return "", false, errors.New("must begin with http:// or https://, or be a host")
	case u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "":
		return "", false, errors.New("must contain only a host and optional port")
	}
	return u.Host, u.Scheme == "https", nil
}

// OpenBucket returns a Bucket without sending a request.
func OpenBucket(c BucketConfig) (*Bucket, error) {
	host, secure, err := SplitEndpoint(c.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("endpoint: %w", err)
	}
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.ResponseHeaderTimeout = 0 // see stallTransport
	if c.CAFile != "" {
		if transport.TLSClientConfig, err = loadTLSConfig(c.CAFile); err != nil {
			return nil, fmt.Errorf("s3_ca_file: %w", err)
		}
	}
	keys := credentials.NewStaticV4(c.AccessKey, c.SecretKey, "")
	if c.AccessKey == "" {
		keys = awsiam.SearchKeys("access_key_id")
	}
	lookup := minio.BucketLookupAuto
	if c.PathStyle {
		lookup = minio.BucketLookupPath
	} else if c.HostStyle {
		lookup = minio.BucketLookupDNS
	}
	corrected := &correctingTransport{next: stallTransport{transport}, keys: keys, bucket: c.Bucket, endpoint: host}
	client, err := minio.New(host, &minio.Options{Creds: keys, Secure: secure, Region: c.Region, Transport: corrected, BucketLookup: lookup, MaxRetries: 3})
	if err != nil {
		return nil, err
	}
	return &Bucket{client: client, conf: c, transport: transport}, nil
}

// loadTLSConfig returns a client configuration that trusts the CAs in a PEM file.
func loadTLSConfig(file string) (*tls.Config, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	certs, err := tlsconfig.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool}, nil
}

// errorHints maps S3 error codes to the likely cause, usually a key of the aws_storage block.
var errorHints = map[string]string{
	"NoSuchBucket": "s3_bucket", "InvalidBucketName": "s3_bucket",
	"InvalidAccessKeyId": "access_key_id", "XAdminUserNotFound": "access_key_id", "SignatureDoesNotMatch": "secret_access_key",
	"AccessDenied":                 "access_key_id, which needs put, list and delete permissions, and get to verify backups",
	"AuthorizationHeaderMalformed": "s3_region", "InvalidRegion": "s3_region", "PermanentRedirect": "s3_region and s3_endpoint",
	"NoSuchKey": "whether another process deletes objects in the bucket", "RequestTimeTooSkewed": "the system clock",
}

// errorHint returns the settings that the operator should check after an S3 error.
func errorHint(resp minio.ErrorResponse) string {
	if hint := errorHints[resp.Code]; hint != "" {
		return hint
	}
	switch status := resp.StatusCode; {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return "access_key_id and secret_access_key"
	case status >= http.StatusInternalServerError:
		return "the storage service's logs"
	}
	return "s3_endpoint and s3_bucket"
}

// withHint adds troubleshooting advice to err, which may be nil.
func (b *Bucket) withHint(err error) error {
	var s3Err minio.ErrorResponse
	var unknownCA x509.UnknownAuthorityError
	var urlErr *url.Error
	switch {
	case err == nil || errors.Is(err, context.Canceled):
		return err
	case errors.As(err, &s3Err):
		return fmt.Errorf("bucket %q: %w (%s: check %s)", b.conf.Bucket, err, s3Err.Code, errorHint(s3Err))
	case errors.As(err, &unknownCA):
		return fmt.Errorf("%w (check s3_ca_file)", err)
	case errors.As(err, &urlErr):
		return fmt.Errorf("%w (check s3_endpoint)", err)
	}
	return err
}

// Close closes idle connections.
func (b *Bucket) Close() { b.transport.CloseIdleConnections() }

func (b *Bucket) key(name string) string {
	if p := strings.Trim(b.conf.Prefix, "/"); p != "" {
		return p + "/" + name
	}
	return name
}

// encryption returns the configured server-side encryption, or nil.
func (b *Bucket) encryption() (encrypt.ServerSide, error) {
	switch {
	case b.conf.KMS:
		return encrypt.NewSSEKMS(b.conf.KMSKey, nil)
	case b.conf.Encrypt:
		return encrypt.NewSSE(), nil
	}
	return nil, nil
}

// Put implements Store. It streams the snapshot, and the object appears only when the upload is complete.
func (b *Bucket) Put(ctx context.Context, name string, write func(io.Writer) error) (int64, error) {
	sse, err := b.encryption()
	if err != nil {
		return 0, err
	}
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() { // closing r makes write fail, which ends the goroutine
		defer close(done)
		err := write(w)
		if err != nil {
			err = fmt.Errorf("create snapshot: %w", err) // a bare EOF would look like the end of the snapshot
		}
		w.CloseWithError(err)
	}()
	size, err := upload{core: minio.Core{Client: b.client}, bucket: b.conf.Bucket, key: b.key(name), sse: sse}.send(ctx, r)
	r.CloseWithError(errors.New("the upload has ended"))
	<-done
	return size, b.withHint(err)
}

// Open implements Store.
func (b *Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := b.client.GetObject(ctx, b.conf.Bucket, b.key(name), minio.GetObjectOptions{})
	if err != nil {
		return nil, b.withHint(err)
	}
	return &object{o, b}, nil
}

// An object adds hints to read errors, because minio-go sends the request on the first Read.
type object struct {
	*minio.Object
	bucket *Bucket
}

// Read implements io.Reader.
func (o *object) Read(p []byte) (int, error) {
	n, err := o.Object.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = o.bucket.readError(err)
	}
	return n, err
}

// readError is withHint for a read. The result is also fs.ErrPermission if the credentials are valid, but may not read the object.
func (b *Bucket) readError(err error) error {
	if s3Err, ok := errors.AsType[minio.ErrorResponse](err); ok && s3Err.Code == "AccessDenied" {
		return fmt.Errorf("%w: %w", fs.ErrPermission, b.withHint(err))
	}
	return b.withHint(err)
}

// List implements Store.
func (b *Bucket) List(ctx context.Context, prefix string) ([]string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // stops the listing on an early return
	var names []string
	for o := range b.client.ListObjects(ctx, b.conf.Bucket, minio.ListObjectsOptions{Prefix: b.key(prefix)}) {
		if o.Err != nil {
			return nil, b.withHint(o.Err)
		}
		if name := strings.TrimPrefix(o.Key, b.key("")); !strings.Contains(name, "/") {
			names = append(names, name)
		}
	}
	return names, nil
}

// Rename implements Store. It copies the object, and deletes the source once the copy's size and ETag are confirmed.
func (b *Bucket) Rename(ctx context.Context, from, to string) error {
	sse, err := b.encryption()
	if err != nil {
		return err
	}
	sourceInfo, err := b.client.StatObject(ctx, b.conf.Bucket, b.key(from), minio.StatObjectOptions{})
	if err != nil {
		return b.withHint(err)
	}
	// The source's name is unique, so the copy needs no MatchETag. SeaweedFS 4.18 rejects that for a multipart object.
	source := minio.CopySrcOptions{Bucket: b.conf.Bucket, Object: b.key(from)}
	target := minio.CopyDestOptions{Bucket: b.conf.Bucket, Object: b.key(to), Encryption: sse}
	copied := minio.UploadInfo{}
	if sourceInfo.Size > maxCopySize {
		copied, err = b.client.ComposeObject(ctx, target, source)
	} else {
		copied, err = b.client.CopyObject(ctx, target, source)
	}
	if err != nil {
		return b.withHint(err)
	}
	targetInfo, err := b.client.StatObject(ctx, b.conf.Bucket, b.key(to), minio.StatObjectOptions{})
	if err != nil {
		return b.withHint(err)
	}
	if targetInfo.Size != sourceInfo.Size || targetInfo.ETag != copied.ETag {
		return fmt.Errorf("copied object has %d bytes and ETag %q, expected %d and %q", targetInfo.Size, targetInfo.ETag, sourceInfo.Size, copied.ETag)
	}
	return b.Remove(ctx, from)
}

// Remove implements Store.
func (b *Bucket) Remove(ctx context.Context, name string) error {
	return b.withHint(b.client.RemoveObject(ctx, b.conf.Bucket, b.key(name), minio.RemoveObjectOptions{}))
}
