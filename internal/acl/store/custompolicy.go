package store

import (
	"fmt"
	"slices"
	"strings"
)

// CheckCustomPolicyName refuses a name that is invalid, or that a new cluster gives to a built-in policy.
func CheckCustomPolicyName(name string) error {
	if slices.Contains([]string{globalManagement, globalReadOnly}, strings.ToLower(name)) {
		return fmt.Errorf("%s is a built-in policy, which cannot be changed", name)
	}
	return checkPolicyName(name)
}
