package awsiam

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// An endpoint is where requests for a service of AWS go.
type endpoint struct {
	service string   // sts or iam
	fixed   *url.URL // nil if they go to AWS's own hosts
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

// own are AWS's hosts for requests to STS and IAM. What stands for the region must look like one: sts.s3.amazonaws.com is a bucket,
// which is somebody's.
var own = regexp.MustCompile(`^(sts|iam)(-fips)?(\.([a-z]{2,4}(-[a-z]+)+-[0-9]{1,2}|us-gov))?\.amazonaws\.com(\.cn)?$`)

// route gives the address that a request is sent to which was signed for another one. The host that it was signed for goes with it
// in the header Host, which a proxy may go by: so that must be AWS's own or the endpoint's, too.
func (e endpoint) route(signed *url.URL) (string, error) {
	path := strings.Trim(signed.Path, "/")
	if m := own.FindStringSubmatch(signed.Host); m != nil && m[1] == e.service && signed.Scheme == "https" && path == "" {
		if e.fixed == nil {
			return "https://" + signed.Host + "/", nil
		}
		return e.fixed.JoinPath("/").String(), nil
	}
	if e.fixed != nil && strings.EqualFold(signed.Host, e.fixed.Host) && signed.Scheme == e.fixed.Scheme && path == strings.Trim(e.fixed.Path, "/") {
		return signed.String(), nil
	}
	return "", errors.New("signed URL is neither an AWS endpoint nor the auth method's endpoint")
}
