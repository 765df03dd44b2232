package awsiam

import (
	"errors"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Keys are AWS credentials.
type Keys struct {
	ID, Secret string
	Session    string // session token; "" for long-term credentials
}

// FindKeys returns the first credentials in the chain that SearchKeys describes.
func FindKeys(setting string) (Keys, error) {
	v, err := SearchKeys(setting).GetWithContext(nil)
	return Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}, err
}

// A providerChain tries credential providers in order. Unlike minio-go's chain, it fails if none has credentials, because a
// publicly writable bucket would accept an unsigned request. credentials.Credentials serializes calls to it.
type providerChain struct {
	setting   string // configuration key or flag to name in the error
	providers []namedProvider
	current   credentials.Provider // source of the current credentials, or nil
}

type namedProvider struct {
	name     string // for error messages
	provider credentials.Provider
}

// SearchKeys returns credentials that are loaded on demand from the environment, ~/.aws/credentials or instance metadata. If there
// are none, the error names setting as the way to supply them.
func SearchKeys(setting string) *credentials.Credentials {
	return credentials.New(&providerChain{setting: setting, providers: []namedProvider{{"the environment", &credentials.EnvAWS{}}, {"the credentials file", &credentials.FileAWSCredentials{}}, {"instance metadata", &credentials.IAM{}}}})
}

// RetrieveWithCredContext implements credentials.Provider.
func (s *providerChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	var failures []string
	for _, p := range s.providers {
		v, err := p.provider.RetrieveWithCredContext(cc)
		if v.AccessKeyID != "" && v.SecretAccessKey != "" {
			s.current = p.provider
			return v, nil
		}
		if err == nil {
			err = errors.New("nothing")
		}
		failures = append(failures, fmt.Sprintf("%s: %v", p.name, err))
	}
	return credentials.Value{}, fmt.Errorf("no AWS credentials found: %s is not set and no other source has any (%s)", s.setting, strings.Join(failures, "; "))
}

// Retrieve implements credentials.Provider.
func (s *providerChain) Retrieve() (credentials.Value, error) { return s.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider.
func (s *providerChain) IsExpired() bool { return s.current == nil || s.current.IsExpired() }
