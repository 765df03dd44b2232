package awsiam

import (
	"errors"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Keys are those of somebody at AWS.
type Keys struct {
	ID, Secret string
	Session    string // "" of keys that do not end
}

// FindKeys finds keys where programs of Amazon's look for them: see SearchKeys.
func FindKeys(setting string) (Keys, error) {
	v, err := SearchKeys(setting).GetWithContext(nil)
	return Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}, err
}

// searched finds a key where programs of Amazon's look for one. Unlike the library's chain it fails where there is none: a
// request without a signature may be taken, by a bucket that everybody may write to. The library guards it.
type searched struct {
	setting string // that would have given the key
	places  []place
	current credentials.Provider // that the key is from, nil before there is one
}

// A place may have a key.
type place struct {
	name string // as errors tell it
	keys credentials.Provider
}

// SearchKeys looks in the environment, in ~/.aws/credentials, and asks the machine, when a key is needed. Where there is none the
// error names the setting that would have given one.
func SearchKeys(setting string) *credentials.Credentials {
	return credentials.New(&searched{setting: setting, places: []place{{"the environment", &credentials.EnvAWS{}}, {"the credentials file", &credentials.FileAWSCredentials{}}, {"instance metadata", &credentials.IAM{}}}})
}

// RetrieveWithCredContext implements credentials.Provider.
func (s *searched) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	var none []string
	for _, p := range s.places {
		v, err := p.keys.RetrieveWithCredContext(cc)
		if v.AccessKeyID != "" && v.SecretAccessKey != "" {
			s.current = p.keys
			return v, nil
		}
		if err == nil {
			err = errors.New("nothing")
		}
		none = append(none, fmt.Sprintf("%s: %v", p.name, err))
	}
	return credentials.Value{}, fmt.Errorf("no AWS credentials found: %s is not set and no other source has any (%s)", s.setting, strings.Join(none, "; "))
}

// Retrieve implements credentials.Provider.
func (s *searched) Retrieve() (credentials.Value, error) { return s.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider.
func (s *searched) IsExpired() bool { return s.current == nil || s.current.IsExpired() }
