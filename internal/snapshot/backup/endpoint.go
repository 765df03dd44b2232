package backup

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// A correctingTransport corrects two choices of minio-go that have no option, and signs a changed request again:
//
//   - It replaces an AWS endpoint with one from its own table, and uses us-east-1 for a region that the table lacks.
//   - It sends encryption headers with CompleteMultipartUpload, which S3 rejects, unless it recognizes the endpoint as AWS.
type correctingTransport struct {
	next             http.RoundTripper
	keys             *credentials.Credentials
	bucket, endpoint string
}

// RoundTrip implements http.RoundTripper.
func (t *correctingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	const encryption = "X-Amz-Server-Side-Encryption"
	region := signedRegion(r)
	host := t.host(r.URL.Host, region)
	strip := r.Method == http.MethodPost && r.URL.Query().Has("uploadId") && r.Header.Get(encryption) != ""
	if region == "" || host == r.URL.Host && !strip {
		return t.next.RoundTrip(r)
	}
	keys, err := t.keys.GetWithContext(&credentials.CredContext{Client: &http.Client{Transport: t.next}}) // cached by the first signature
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = host, host
	for name := range r.Header {
		if strip && strings.HasPrefix(name, encryption) {
			r.Header.Del(name)
		}
	}
	return t.next.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}

// signedRegion returns the region of a request that is signed for S3, and "" for others, such as requests for credentials.
func signedRegion(r *http.Request) string {
	scope, _, ok := strings.Cut(r.Header.Get("Authorization"), "/s3/aws4_request")
	if !ok {
		return ""
	}
	return scope[strings.LastIndexByte(scope, '/')+1:]
}

// host returns the host for a request that minio-go has addressed to chosen. An AWS endpoint is used as configured, unless it is
// the global one or belongs to another region than the bucket.
func (t *correctingTransport) host(chosen, region string) string {
	configured := url.URL{Host: t.endpoint}
	if !s3utils.IsAmazonEndpoint(configured) {
		return chosen
	}
	base := strings.TrimPrefix(chosen, t.bucket+".")
	bucket := strings.TrimSuffix(chosen, base) // "" in path style
	switch {
	case !strings.HasPrefix(base, "s3."): // FIPS, PrivateLink or Express
		return chosen
	case s3utils.GetRegionFromURL(configured) == region, strings.HasPrefix(t.endpoint, "s3-accelerate."):
		return bucket + t.endpoint
	}
	return bucket + strings.Replace(base, ".us-east-1.", "."+region+".", 1)
}
