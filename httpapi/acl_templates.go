package httpapi

import (
	"net/http"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
)

// requireACLRead checks on this agent that the request's token has acl:read.
func (h aclHandler) requireACLRead(r *http.Request) error { return h.require(r, acl.ACL, "", acl.Read) }

// templateList handles GET /v1/acl/templated-policies.
func (h aclHandler) templateList(_ http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.requireACLRead(r); err != nil {
		return nil, err
	}
	templates := map[string]*aclstore.Template{}
	for _, t := range aclstore.Templates() {
		templates[t.TemplateName] = t
	}
	return templates, nil
}

// templateRead handles GET /v1/acl/templated-policy/name/NAME.
func (h aclHandler) templateRead(_ http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.requireACLRead(r); err != nil {
		return nil, err
	}
	return findTemplate(r, "/v1/acl/templated-policy/name/")
}

func findTemplate(r *http.Request, path string) (*aclstore.Template, error) {
	name, err := pathSuffix(r, path, "Missing templated policy Name")
	if err != nil {
		return nil, err
	}
	if t := aclstore.FindTemplate(name, ""); t != nil {
		return t, nil
	}
	return nil, badRequest("Invalid templated policy Name: " + name)
}

// templatePreview handles POST /v1/acl/templated-policy/preview/NAME.
func (h aclHandler) templatePreview(_ http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.requireACLRead(r); err != nil {
		return nil, err
	}
	t, err := findTemplate(r, "/v1/acl/templated-policy/preview/")
	if err != nil {
		return nil, err
	}
	var v aclstore.TemplateVariables
	if r.ContentLength != 0 {
		if err := decodeLenient(r, &v); err != nil {
			return nil, err
		}
	}
	return t.Preview(&v, nil)
}

// decodeLenient decodes a JSON body and ignores unknown fields.
func decodeLenient(r *http.Request, into any) error {
	if err := newBodyDecoder(http.MaxBytesReader(nil, r.Body, maxBody)).Decode(into); err != nil {
		return badRequest("Request decode failed: " + err.Error())
	}
	return nil
}
