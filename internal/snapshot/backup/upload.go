package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"lictor/internal/foundation/abandon"
)

// partSize is the amount of a snapshot that is buffered in memory. With maxParts, it limits a snapshot to about 160 GB.
const partSize = 16 << 20

// maxParts is the S3 limit for a multipart upload.
const maxParts = 10_000

// abortTimeout limits the abort of a multipart upload that failed or was canceled.
const abortTimeout = time.Minute

// An upload sends one object, in one request if it is smaller than a part and as a multipart upload otherwise.
//
// Each request has a plain body with MD5 and SHA-256 digests. By default minio-go uses chunked signatures over HTTP and AWS
// checksum headers over TLS. Some S3-compatible services support neither, and some store the chunk signatures in the object.
type upload struct {
	core        minio.Core
	bucket, key string
	sse         encrypt.ServerSide
}

// send uploads all of r and returns its size. On failure it aborts the multipart upload, so that no parts remain.
func (u upload) send(ctx context.Context, r io.Reader) (int64, error) {
	cleanup, stop := abandon.WithGracePeriod(ctx, ErrAbandoned)
	defer stop()
	buf := make([]byte, partSize)
	n, last, err := fill(r, buf)
	if err != nil {
		return 0, err
	}
	opts := minio.PutObjectOptions{ContentType: "application/gzip", ServerSideEncryption: u.sse, DisableContentSha256: true}
	if last {
		body, sums := buf[:n], digestOptions(buf[:n])
		_, err := u.core.PutObject(ctx, u.bucket, u.key, bytes.NewReader(body), int64(n), sums.Md5Base64, sums.Sha256Hex, opts)
		return int64(n), err
	}
	id, err := u.core.NewMultipartUpload(ctx, u.bucket, u.key, opts)
	if err != nil {
		return 0, err
	}
	size, err := u.sendParts(ctx, id, buf, r)
	if err != nil {
		wait, cancel := context.WithTimeout(cleanup, cleanupTimeout)
		defer cancel()
		u.abort(wait, id)
	}
	return size, err
}

// abort deletes the parts of the multipart upload. If wait ends first, the request continues in the background. That is safe under
// another leader, because no other backup has this upload's ID.
func (u upload) abort(wait context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(wait), abortTimeout)
	go func() { // ends with ctx
		defer cancel()
		_ = u.core.AbortMultipartUpload(ctx, u.bucket, u.key, id) // AbortStaleUploads makes up for a failure
	}()
	select {
	case <-ctx.Done():
	case <-wait.Done():
	}
}

// sendParts uploads buf, which holds a full first part, and then the rest of r.
func (u upload) sendParts(ctx context.Context, id string, buf []byte, r io.Reader) (size int64, err error) {
	var parts []minio.CompletePart
	n, last := len(buf), false
	for {
		if err := ctx.Err(); err != nil { // on a busy host, the digests of a part can take the whole grace period
			return 0, err
		}
		if len(parts) == maxParts {
			return 0, fmt.Errorf("snapshot is larger than %d parts of %d MiB", maxParts, partSize>>20)
		}
		part, err := u.core.PutObjectPart(ctx, u.bucket, u.key, id, len(parts)+1, bytes.NewReader(buf[:n]), int64(n), digestOptions(buf[:n]))
		if err != nil {
			return 0, err
		}
		parts, size = append(parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag}), size+int64(n)
		if last {
			break
		}
		if n, last, err = fill(r, buf); err != nil {
			return 0, err
		}
		if n == 0 {
			break
		}
	}
	_, err = u.core.CompleteMultipartUpload(ctx, u.bucket, u.key, id, parts, minio.PutObjectOptions{ServerSideEncryption: u.sse})
	return size, err
}

// fill reads until buf is full or r ends. last reports whether r ended.
func fill(r io.Reader, buf []byte) (n int, last bool, err error) {
	n, err = io.ReadFull(r, buf)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return n, true, nil
	}
	return n, false, err
}

// digestOptions returns options that carry the digests of body and disable chunked signing.
func digestOptions(body []byte) minio.PutObjectPartOptions {
	m, s := md5.Sum(body), sha256.Sum256(body)
	return minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(m[:]), Sha256Hex: hex.EncodeToString(s[:]),
		DisableContentSha256: true}
}

// staleUploadAge is the age at which an upload is assumed to belong to a server that crashed.
const staleUploadAge = 24 * time.Hour

// AbortStaleUploads implements uploadCleaner. Orphaned parts are billed but do not appear in object listings. They remain if the
// credentials lack permission or the service does not support the calls.
func (b *Bucket) AbortStaleUploads(ctx context.Context, isName func(string) bool) {
	core := minio.Core{Client: b.client}
	pending, err := core.ListMultipartUploads(ctx, b.conf.Bucket, b.key(""), "", "", "", 1000)
	if err != nil {
		return
	}
	for _, u := range pending.Uploads {
		if isName(strings.TrimPrefix(u.Key, b.key(""))) && time.Since(u.Initiated) > staleUploadAge {
			_ = core.AbortMultipartUpload(ctx, b.conf.Bucket, u.Key, u.UploadID)
		}
	}
}
