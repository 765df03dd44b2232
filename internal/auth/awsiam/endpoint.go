package awsiam

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// An endpoint is the destination of requests to one AWS service.
type endpoint struct {
	service string   // sts or iam
	custom  *url.URL // nil means AWS's own hosts
}

func newEndpoint(service, address string) (endpoint, error) {
	if address == "" {
		return endpoint{service: service}, nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return endpoint{}, errors.New("must be a URL that begins with https:// or http:// and has no query string")
	}
	return endpoint{service, u}, nil
}

// awsHost matches the STS and IAM hosts of AWS. The region label must have the form of a region, because sts.s3.amazonaws.com is an
// S3 bucket that anyone could own.
var awsHost = regexp.MustCompile(`^(sts|iam)(-fips)?(\.([a-z]{2,4}(-[a-z]+)+-[0-9]{1,2}|us-gov))?\.amazonaws\.com(\.cn)?$`)

// route returns the URL to which a request signed for the given URL is sent. The signed host must belong to AWS or to the
// configured endpoint even if the request goes elsewhere, because it is sent in the Host header, on which a proxy may route.
func (e endpoint) route(signed *url.URL) (string, error) {
	path := strings.Trim(signed.Path, "/")
	if m := awsHost.FindStringSubmatch(signed.Host); m != nil && m[1] == e.service && signed.Scheme == "https" && path == "" {
		if e.custom == nil {
			return "https://" + signed.Host + "/", nil
		}
		return e.custom.JoinPath("/").String(), nil
	}
	if e.custom != nil && strings.EqualFold(signed.Host, e.custom.Host) && signed.Scheme == e.custom.Scheme && path == strings.Trim(e.custom.Path, "/") {
		return signed.String(), nil
	}
	return "", errors.New("signed URL is neither an AWS endpoint nor the auth method's endpoint")
}
