package dataplane

import (
	"context"

	"github.com/hashicorp/consul/proto-public/pbacl"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

// Logins serves Login and Logout. Both ignore the token in a call's metadata.
type Logins struct {
	Gate   *Gate
	Caller rpc.Caller
}

// Login is the counterpart of POST /v1/acl/login.
func (l Logins) Login(ctx context.Context, req *pbacl.LoginRequest) (resp *pbacl.LoginResponse, err error) {
	c := call{datacenter: req.Datacenter, writes: "/v1/acl/login", arguments: map[string]string{"auth_method": req.AuthMethod}}
	err = l.Gate.serve(ctx, c, func(ctx context.Context, h rpc.Header) error {
		if !l.Gate.ACLsEnabled() {
			return acl.ErrDisabled
		}
		token, err := aclstore.LoginMethod.Call(ctx, l.Caller, h, &aclstore.Login{AuthMethod: req.AuthMethod, BearerToken: req.BearerToken, Meta: req.Meta})
		switch kind, subject := reason.Get(err); {
		case err == nil:
			resp = &pbacl.LoginResponse{Token: &pbacl.LoginToken{AccessorId: token.AccessorID, SecretId: token.SecretID}}
		case kind == reason.PermissionDenied && subject == aclstore.SubjectAuthMethod:
			return status.Error(codes.InvalidArgument, err.Error())
		case kind == reason.Other && subject == aclstore.SubjectBearerToken:
			return status.Error(codes.Unauthenticated, err.Error())
		}
		return err
	})
	return resp, err
}

// Logout is the counterpart of POST /v1/acl/logout, but succeeds if the token is already deleted.
func (l Logins) Logout(ctx context.Context, req *pbacl.LogoutRequest) (*pbacl.LogoutResponse, error) {
	c := call{token: req.Token, datacenter: req.Datacenter, writes: "/v1/acl/logout"}
	return &pbacl.LogoutResponse{}, l.Gate.serve(ctx, c, func(ctx context.Context, h rpc.Header) error {
		switch {
		case !l.Gate.ACLsEnabled():
			return acl.ErrDisabled
		case req.Token == "":
			return status.Error(codes.InvalidArgument, "token is required")
		}
		if _, err := aclstore.LogoutMethod.Call(ctx, l.Caller, h, &struct{}{}); !acl.IsUnknownToken(err) {
			return err
		}
		return nil
	})
}
