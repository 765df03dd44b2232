package catalog

import "lictor/internal/acl"

// AuthorizeRegister applies the ACL checks of Register without writing anything. Transactions use it.
func (s *Service) MayRegister(az acl.Authorizer, r *Register) error {
	return s.authorizeRegister(az, r)
}

// AuthorizeDeregister applies the ACL checks of Deregister without writing anything. Transactions use it.
func (s *Service) MayDeregister(az acl.Authorizer, d *Deregister) error {
	return s.authorizeDeregister(az, d)
}
