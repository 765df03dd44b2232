# Generated from the route table in httpapi by `go test ./internal/test/integration/apidoc -run TestReference -update`. Do not edit.
openapi: 3.1.0
info:
  description: The HTTP API of a Lictor agent. [api.md](api.md) explains tokens, blocking queries, consistency modes, caching, filters and errors. Later releases may add fields to responses.
  title: Lictor HTTP API
  version: "1"
servers:
  - {url: 'http://127.0.0.1:8500'}
security:
  - TokenHeader: []
  - BearerToken: []
  - {}
tags:
  - {name: Key/value store}
  - {name: Sessions}
  - {name: Catalog}
  - {name: Health}
  - {name: Watch streams}
  - {name: Agent services and checks}
  - {name: Agent}
  - {name: Prepared queries}
  - {name: Events}
  - {name: Network coordinates}
  - {name: 'ACL tokens, policies and roles'}
  - {name: ACL auth methods and login}
  - {name: Config entries}
  - {name: Mesh certificates}
  - {name: Intentions}
  - {name: Cluster peering}
  - {name: Status and snapshots}
  - {name: Operator}
  - {name: Enrollment}
  - {name: Internal endpoints}
paths:
  /v1/acl/auth-method:
    put:
      description: |-
        Create an auth method. The keys of `Config` depend on `Type`: see [Auth methods](../operations/login.md).

        Permission: `acl:write`.
      operationId: putAclAuthMethod
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLAuthMethod'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLAuthMethod'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create an auth method
      tags: [ACL auth methods and login]
  /v1/acl/auth-method/{name}:
    delete:
      description: |-
        Delete an auth method with its binding rules and tokens.

        Permission: `acl:write`.
      operationId: deleteAclAuthMethodByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete an auth method with its binding rules and tokens
      tags: [ACL auth methods and login]
    get:
      description: |-
        Read an auth method.

        Permission: `acl:read`.
      operationId: getAclAuthMethodByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLAuthMethod'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read an auth method
      tags: [ACL auth methods and login]
    put:
      description: |-
        Replace an auth method.

        Permission: `acl:write`.
      operationId: putAclAuthMethodByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLAuthMethod'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLAuthMethod'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace an auth method
      tags: [ACL auth methods and login]
  /v1/acl/auth-methods:
    get:
      description: |-
        List auth methods, without their configuration.

        Permission: `acl:read`.
      operationId: getAclAuthMethods
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ACLAuthMethodStub'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List auth methods, without their configuration
      tags: [ACL auth methods and login]
  /v1/acl/binding-rule:
    put:
      description: |-
        Create a binding rule, which grants permissions to the logins that its `Selector` matches.

        Permission: `acl:write`.
      operationId: putAclBindingRule
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLBindingRule'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLBindingRule'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a binding rule, which grants permissions to the logins that its `Selector` matches
      tags: [ACL auth methods and login]
  /v1/acl/binding-rule/{id}:
    delete:
      description: |-
        Delete a binding rule.

        Permission: `acl:write`.
      operationId: deleteAclBindingRuleById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a binding rule
      tags: [ACL auth methods and login]
    get:
      description: |-
        Read a binding rule.

        Permission: `acl:read`.
      operationId: getAclBindingRuleById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLBindingRule'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a binding rule
      tags: [ACL auth methods and login]
    put:
      description: |-
        Replace a binding rule.

        Permission: `acl:write`.
      operationId: putAclBindingRuleById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLBindingRule'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLBindingRule'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace a binding rule
      tags: [ACL auth methods and login]
  /v1/acl/binding-rules:
    get:
      description: |-
        List binding rules.

        Permission: `acl:read`.
      operationId: getAclBindingRules
      parameters:
        - description: Only the rules of this auth method.
          in: query
          name: authmethod
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ACLBindingRule'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List binding rules
      tags: [ACL auth methods and login]
  /v1/acl/bootstrap:
    put:
      description: |-
        Create the first management token. This succeeds only once. The body is optional, and can choose the secret.

        Permission: None.
      operationId: putAclBootstrap
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                BootstrapSecret: {type: string}
              type: object
        required: false
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/BootstrapToken'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create the first management token
      tags: ['ACL tokens, policies and roles']
  /v1/acl/explain:
    post:
      description: |-
        Show the rule that decides an access for a token, and a rule that would grant it.

        Permission: `acl:read`.
      operationId: postAclExplain
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLExplainRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLExplanation'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Show the rule that decides an access for a token, and a rule that would grant it
      tags: ['ACL tokens, policies and roles']
  /v1/acl/login:
    post:
      description: |-
        Exchange a credential that an auth method accepts for a token.

        Permission: None.
      operationId: postAclLogin
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLLogin'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLToken'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Exchange a credential that an auth method accepts for a token
      tags: [ACL auth methods and login]
  /v1/acl/logout:
    post:
      description: |-
        Delete the request's own token, which must come from a login.

        Permission: None.
      operationId: postAclLogout
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete the request's own token, which must come from a login
      tags: [ACL auth methods and login]
  /v1/acl/oidc/auth-url:
    post:
      description: |-
        Start an OIDC login. Send the user's browser to the returned URL.

        Permission: None.
      operationId: postAclOidcAuthUrl
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLOIDCStart'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLOIDCAddress'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Start an OIDC login
      tags: [ACL auth methods and login]
  /v1/acl/oidc/callback:
    post:
      description: |-
        Finish an OIDC login with the `state`, `code` and `iss` parameters of the provider's redirect.

        Permission: None.
      operationId: postAclOidcCallback
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLOIDCCallback'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLToken'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Finish an OIDC login with the `state`, `code` and `iss` parameters of the provider's redirect
      tags: [ACL auth methods and login]
  /v1/acl/policies:
    get:
      description: |-
        List policies, without their rules.

        Permission: `acl:read`.
      operationId: getAclPolicies
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ACLPolicyStub'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List policies, without their rules
      tags: ['ACL tokens, policies and roles']
  /v1/acl/policy:
    put:
      description: |-
        Create a policy. `Rules` is HCL or JSON text.

        Permission: `acl:write`.
      operationId: putAclPolicy
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLPolicy'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLPolicy'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a policy
      tags: ['ACL tokens, policies and roles']
  /v1/acl/policy/name/{name}:
    get:
      description: |-
        Read a policy by name.

        Permission: `acl:read`.
      operationId: getAclPolicyNameByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLPolicy'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a policy by name
      tags: ['ACL tokens, policies and roles']
  /v1/acl/policy/{id}:
    delete:
      description: |-
        Delete a policy.

        Permission: `acl:write`.
      operationId: deleteAclPolicyById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a policy
      tags: ['ACL tokens, policies and roles']
    get:
      description: |-
        Read a policy.

        Permission: `acl:read`.
      operationId: getAclPolicyById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Also list the rules that are invalid or have no effect.
          in: query
          name: warnings
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ReviewedPolicy'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a policy
      tags: ['ACL tokens, policies and roles']
    put:
      description: |-
        Replace a policy.

        Permission: `acl:write`.
      operationId: putAclPolicyById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLPolicy'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLPolicy'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace a policy
      tags: ['ACL tokens, policies and roles']
  /v1/acl/replication:
    get:
      description: |-
        Read the status of ACL replication in a datacenter.

        Permission: None.
      operationId: getAclReplication
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLReplication'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the status of ACL replication in a datacenter
      tags: ['ACL tokens, policies and roles']
  /v1/acl/role:
    put:
      description: |-
        Create a role.

        Permission: `acl:write`.
      operationId: putAclRole
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLRole'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLRole'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a role
      tags: ['ACL tokens, policies and roles']
  /v1/acl/role/name/{name}:
    get:
      description: |-
        Read a role by name.

        Permission: `acl:read`.
      operationId: getAclRoleNameByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLRole'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a role by name
      tags: ['ACL tokens, policies and roles']
  /v1/acl/role/{id}:
    delete:
      description: |-
        Delete a role.

        Permission: `acl:write`.
      operationId: deleteAclRoleById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a role
      tags: ['ACL tokens, policies and roles']
    get:
      description: |-
        Read a role.

        Permission: `acl:read`.
      operationId: getAclRoleById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLRole'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a role
      tags: ['ACL tokens, policies and roles']
    put:
      description: |-
        Replace a role.

        Permission: `acl:write`.
      operationId: putAclRoleById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLRole'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLRole'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace a role
      tags: ['ACL tokens, policies and roles']
  /v1/acl/roles:
    get:
      description: |-
        List roles.

        Permission: `acl:read`.
      operationId: getAclRoles
      parameters:
        - description: Only roles with this policy ID.
          in: query
          name: policy
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ACLRole'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List roles
      tags: ['ACL tokens, policies and roles']
  /v1/acl/templated-policies:
    get:
      description: |-
        List the built-in policy templates by name.

        Permission: `acl:read`.
      operationId: getAclTemplatedPolicies
      parameters:
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                additionalProperties: {$ref: '#/components/schemas/ACLTemplate'}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the built-in policy templates by name
      tags: ['ACL tokens, policies and roles']
  /v1/acl/templated-policy/name/{name}:
    get:
      description: |-
        Read a policy template, such as `builtin/service`.

        Permission: `acl:read`.
      operationId: getAclTemplatedPolicyNameByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLTemplate'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read a policy template, such as `builtin/service`
      tags: ['ACL tokens, policies and roles']
  /v1/acl/templated-policy/preview/{name}:
    post:
      description: |-
        Show the policy that a template yields for the variables in the body.

        Permission: `acl:read`.
      operationId: postAclTemplatedPolicyPreviewByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ACLTemplateVariables'}
        required: false
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLPolicy'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Show the policy that a template yields for the variables in the body
      tags: ['ACL tokens, policies and roles']
  /v1/acl/token:
    put:
      description: |-
        Create a token. Link policies and roles by `ID` or `Name`.

        Permission: `acl:write`.
      operationId: putAclToken
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                AccessorID: {description: public identifier, type: string}
                AuthMethod: {description: set for tokens created by login, type: string}
                CreateIndex: {format: int64, type: integer}
                CreateTime: {format: date-time, type: string}
                Description: {type: string}
                ExpirationTTL:
                  anyOf:
                    - {type: string}
                    - {format: int64, type: integer}
                  format: go-duration
                ExpirationTime: {format: rfc3339, type: string}
                Hash:
                  format: byte
                  type: [string, "null"]
                Local: {type: boolean}
                ModifyIndex: {format: int64, type: integer}
                Name: {type: string}
                NodeIdentities:
                  items: {$ref: '#/components/schemas/ACLNodeIdentity'}
                  type: array
                Policies:
                  items: {$ref: '#/components/schemas/ACLLink'}
                  type: array
                Roles:
                  description: tokens only
                  items: {$ref: '#/components/schemas/ACLLink'}
                  type: array
                SecretID: {type: string}
                ServiceIdentities:
                  items: {$ref: '#/components/schemas/ACLServiceIdentity'}
                  type: array
                TemplatedPolicies:
                  items: {$ref: '#/components/schemas/ACLTemplatedPolicy'}
                  type: array
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLToken'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a token
      tags: ['ACL tokens, policies and roles']
  /v1/acl/token/self:
    get:
      description: |-
        Read the request's own token.

        Permission: None.
      operationId: getAclTokenSelf
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLToken'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read the request's own token
      tags: ['ACL tokens, policies and roles']
  /v1/acl/token/{accessor}:
    delete:
      description: |-
        Delete a token.

        Permission: `acl:write`.
      operationId: deleteAclTokenByAccessor
      parameters:
        - description: The token's AccessorID.
          in: path
          name: accessor
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a token
      tags: ['ACL tokens, policies and roles']
    get:
      description: |-
        Read a token. Returns 403 if it does not exist.

        Permission: `acl:read`. Secrets are shown only with `acl:write`.
      operationId: getAclTokenByAccessor
      parameters:
        - description: The token's AccessorID.
          in: path
          name: accessor
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Include the token's policies and roles in full.
          in: query
          name: expanded
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - {$ref: '#/components/schemas/ACLToken'}
                  - {$ref: '#/components/schemas/ExpandedToken'}
          description: 'Success. Other forms: With `expanded`.'
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a token
      tags: ['ACL tokens, policies and roles']
    put:
      description: |-
        Replace a token's description and links.

        Permission: `acl:write`.
      operationId: putAclTokenByAccessor
      parameters:
        - description: The token's AccessorID.
          in: path
          name: accessor
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                AccessorID: {description: public identifier, type: string}
                AuthMethod: {description: set for tokens created by login, type: string}
                CreateIndex: {format: int64, type: integer}
                CreateTime: {format: date-time, type: string}
                Description: {type: string}
                ExpirationTTL:
                  anyOf:
                    - {type: string}
                    - {format: int64, type: integer}
                  format: go-duration
                ExpirationTime: {format: rfc3339, type: string}
                Hash:
                  format: byte
                  type: [string, "null"]
                Local: {type: boolean}
                ModifyIndex: {format: int64, type: integer}
                Name: {type: string}
                NodeIdentities:
                  items: {$ref: '#/components/schemas/ACLNodeIdentity'}
                  type: array
                Policies:
                  items: {$ref: '#/components/schemas/ACLLink'}
                  type: array
                Roles:
                  description: tokens only
                  items: {$ref: '#/components/schemas/ACLLink'}
                  type: array
                SecretID: {type: string}
                ServiceIdentities:
                  items: {$ref: '#/components/schemas/ACLServiceIdentity'}
                  type: array
                TemplatedPolicies:
                  items: {$ref: '#/components/schemas/ACLTemplatedPolicy'}
                  type: array
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLToken'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace a token's description and links
      tags: ['ACL tokens, policies and roles']
  /v1/acl/token/{accessor}/clone:
    put:
      description: |-
        Create a token with the links of another. Only `Description` is taken from the body.

        Permission: `acl:write`.
      operationId: putAclTokenByAccessorClone
      parameters:
        - description: The token's AccessorID.
          in: path
          name: accessor
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                AccessorID: {description: public identifier, type: string}
                AuthMethod: {description: set for tokens created by login, type: string}
                CreateIndex: {format: int64, type: integer}
                CreateTime: {format: date-time, type: string}
                Description: {type: string}
                ExpirationTTL:
                  anyOf:
                    - {type: string}
                    - {format: int64, type: integer}
                  format: go-duration
                ExpirationTime: {format: rfc3339, type: string}
                Hash:
                  format: byte
                  type: [string, "null"]
                Local: {type: boolean}
                ModifyIndex: {format: int64, type: integer}
                Name: {type: string}
                NodeIdentities:
                  items: {$ref: '#/components/schemas/ACLNodeIdentity'}
                  type: array
                Policies:
                  items: {$ref: '#/components/schemas/ACLLink'}
                  type: array
                Roles:
                  description: tokens only
                  items: {$ref: '#/components/schemas/ACLLink'}
                  type: array
                SecretID: {type: string}
                ServiceIdentities:
                  items: {$ref: '#/components/schemas/ACLServiceIdentity'}
                  type: array
                TemplatedPolicies:
                  items: {$ref: '#/components/schemas/ACLTemplatedPolicy'}
                  type: array
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ACLToken'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a token with the links of another
      tags: ['ACL tokens, policies and roles']
  /v1/acl/tokens:
    get:
      description: |-
        List tokens.

        Permission: `acl:read`. Secrets are shown only with `acl:write`.
      operationId: getAclTokens
      parameters:
        - description: Only tokens with this policy ID.
          in: query
          name: policy
          schema: {type: string}
        - description: Only tokens with this role ID.
          in: query
          name: role
          schema: {type: string}
        - description: Only tokens from this auth method.
          in: query
          name: authmethod
          schema: {type: string}
        - description: Only tokens with this service identity.
          in: query
          name: servicename
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ACLToken'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List tokens
      tags: ['ACL tokens, policies and roles']
  /v1/agent/at-rest:
    get:
      description: |-
        Report which keys encrypt this agent's stored data.

        Permission: `agent:read`.
      operationId: getAgentAtRest
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AtRestReport'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Report which keys encrypt this agent's stored data
      tags: [Agent]
  /v1/agent/at-rest/rotate:
    put:
      description: |-
        Reload the key file and re-encrypt this agent's data with the active key.

        Permission: `agent:write`.
      operationId: putAgentAtRestRotate
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AtRestReport'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Reload the key file and re-encrypt this agent's data with the active key
      tags: [Agent]
  /v1/agent/bootstrap:
    put:
      description: |-
        Override `bootstrap_expect` until the next restart, as `migrate cutover -in-place` does. A 409 means that the server already belongs to a cluster, or runs without `await_restore`.

        Permission: `operator:write`.
      operationId: putAgentBootstrap
      parameters:
        - description: The number of voting servers that form the cluster.
          in: query
          name: expect
          required: true
          schema: {format: int64, type: integer}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Override `bootstrap_expect` until the next restart, as `migrate cutover -in-place` does
      tags: [Agent]
  /v1/agent/check/deregister/{id}:
    put:
      description: |-
        Remove a check.

        Permission: `service:write` for a service check, or `node:write` for a node check.
      operationId: putAgentCheckDeregisterById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Remove a check
      tags: [Agent services and checks]
  /v1/agent/check/fail/{id}:
    put:
      description: |-
        Set a TTL check to critical and restart its TTL.

        Permission: `service:write` for a service check, or `node:write` for a node check.
      operationId: putAgentCheckFailById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - description: The check's output.
          in: query
          name: note
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Set a TTL check to critical and restart its TTL
      tags: [Agent services and checks]
  /v1/agent/check/pass/{id}:
    put:
      description: |-
        Set a TTL check to passing and restart its TTL.

        Permission: `service:write` for a service check, or `node:write` for a node check.
      operationId: putAgentCheckPassById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - description: The check's output.
          in: query
          name: note
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Set a TTL check to passing and restart its TTL
      tags: [Agent services and checks]
  /v1/agent/check/register:
    put:
      description: |-
        Register or replace a [health check](health.md). Keys may also be in snake_case, as in configuration files.

        Permission: `service:write` for a service check, or `node:write` for a node check.
      operationId: putAgentCheckRegister
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CatalogCheckDefinition'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Register or replace a health check
      tags: [Agent services and checks]
  /v1/agent/check/update/{id}:
    put:
      description: |-
        Set the status and output of a TTL check, and restart its TTL. `Status` is `passing`, `warning` or `critical`.

        Permission: `service:write` for a service check, or `node:write` for a node check.
      operationId: putAgentCheckUpdateById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                Output: {type: string}
                Status: {type: string}
              type: object
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Set the status and output of a TTL check, and restart its TTL
      tags: [Agent services and checks]
  /v1/agent/check/warn/{id}:
    put:
      description: |-
        Set a TTL check to warning and restart its TTL.

        Permission: `service:write` for a service check, or `node:write` for a node check.
      operationId: putAgentCheckWarnById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - description: The check's output.
          in: query
          name: note
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Set a TTL check to warning and restart its TTL
      tags: [Agent services and checks]
  /v1/agent/checks:
    get:
      description: |-
        List the checks of this agent by ID.

        Permission: Filtered by `service:read` for service checks, and by `node:read` for node checks.
      operationId: getAgentChecks
      parameters:
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                additionalProperties: {$ref: '#/components/schemas/CatalogCheck'}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the checks of this agent by ID
      tags: [Agent services and checks]
  /v1/agent/connect/authorize:
    post:
      description: |-
        Decide by cached intentions whether a client certificate may connect to the `Target` service.

        Permission: `service:write` on the target.
      operationId: postAgentConnectAuthorize
      parameters:
        - allowEmptyValue: true
          description: Report the servers' default policy, `allow` or `deny`, in `X-Lictor-Default-Intention-Policy`, if the token can read the target's intentions.
          in: query
          name: default-policy
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                ClientCertSerial: {type: string}
                ClientCertURI: {type: string}
                Target: {type: string}
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Authorized: {type: boolean}
                  Reason: {type: string}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Decide by cached intentions whether a client certificate may connect to the `Target` service
      tags: [Mesh certificates]
  /v1/agent/connect/ca/leaf/{service}:
    get:
      description: |-
        Get a service's certificate and private key. The agent caches and renews them.

        Permission: `service:write`.
      operationId: getAgentConnectCaLeafByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Return a cached certificate even if there is no leader.
          in: query
          name: stale
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CALeaf'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Get a service's certificate and private key
      tags: [Mesh certificates]
  /v1/agent/connect/ca/roots:
    get:
      description: |-
        List the trusted root certificates, from this agent's cache.

        Permission: None.
      operationId: getAgentConnectCaRoots
      parameters:
        - description: With `true`, return the roots and intermediates as PEM.
          in: query
          name: pem
          schema: {type: boolean}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CARoots'}
            application/pem-certificate-chain:
              schema: {type: string}
          description: 'Success. Other forms: With `pem=true`.'
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the trusted root certificates, from this agent's cache
      tags: [Mesh certificates]
  /v1/agent/force-leave/{node}:
    put:
      description: |-
        Mark a failed member as left.

        Permission: `operator:write`.
      operationId: putAgentForceLeaveByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Also remove it from the member list.
          in: query
          name: prune
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: Use the WAN pool.
          in: query
          name: wan
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: Tell the LAN pool that the node has left even if this agent does not know it, because it failed before this agent joined. Excludes `prune` and `wan`.
          in: query
          name: announce
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: With `announce` on a server, return 409 while servers of other datacenters list the node as a live WAN member.
          in: query
          name: confirm
          schema:
            enum: ["", "true"]
            type: string
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Mark a failed member as left
      tags: [Agent]
  /v1/agent/health/service/id/{id}:
    get:
      description: |-
        Report the worst status of an instance's checks and its node's checks, for load balancers.

        Permission: `service:read`. Node checks are listed only with `node:read`.
      operationId: getAgentHealthServiceIdById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - description: '`text` returns only the status, as does `Accept: text/plain`.'
          in: query
          name: format
          schema: {type: string}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
          description: 'Success. Other forms: With `format=text`.'
        "404":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
          description: There is no such instance.
        "429":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
          description: The status is warning.
        "503":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
          description: The status is critical or maintenance.
        default: {$ref: '#/components/responses/Error'}
      summary: Report the worst status of an instance's checks and its node's checks, for load balancers
      tags: [Agent services and checks]
  /v1/agent/health/service/name/{service}:
    get:
      description: |-
        Report the worst status of this agent's instances of a service, for load balancers.

        Permission: `service:read`. Node checks are listed only with `node:read`.
      operationId: getAgentHealthServiceNameByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: '`text` returns only the status, as does `Accept: text/plain`.'
          in: query
          name: format
          schema: {type: string}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ServiceHealth'}
                type: array
            text/plain:
              schema: {type: string}
          description: 'Success. Other forms: With `format=text`.'
        "404":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ServiceHealth'}
                type: array
            text/plain:
              schema: {type: string}
          description: There is no such instance.
        "429":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ServiceHealth'}
                type: array
            text/plain:
              schema: {type: string}
          description: The status is warning.
        "503":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ServiceHealth'}
                type: array
            text/plain:
              schema: {type: string}
          description: The status is critical or maintenance.
        default: {$ref: '#/components/responses/Error'}
      summary: Report the worst status of this agent's instances of a service, for load balancers
      tags: [Agent services and checks]
  /v1/agent/host:
    get:
      description: |-
        Read the host's `Memory`, `CPU`, `Host` and `Disk` statistics.

        Permission: `operator:read`.
      operationId: getAgentHost
      responses:
        "200":
          content:
            application/json:
              schema: {additionalProperties: true, type: object}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the host's `Memory`, `CPU`, `Host` and `Disk` statistics
      tags: [Agent]
  /v1/agent/join/{address}:
    put:
      description: |-
        Join the gossip pool of another agent.

        Permission: `agent:write`.
      operationId: putAgentJoinByAddress
      parameters:
        - description: A host name or IP address, with an optional port.
          in: path
          name: address
          required: true
          schema: {type: string}
        - description: With `true` or `1`, use the WAN pool.
          in: query
          name: wan
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Join the gossip pool of another agent
      tags: [Agent]
  /v1/agent/leave:
    put:
      description: |-
        Leave the cluster gracefully, then shut down. A voter waits about five seconds for its turn. After a 409 with the reason `quorum_at_risk`, it keeps running.

        Permission: `agent:write`.
      operationId: putAgentLeave
      parameters:
        - allowEmptyValue: true
          description: Leave although the cluster cannot spare this server.
          in: query
          name: force
          schema:
            enum: ["", "true"]
            type: string
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Leave the cluster gracefully, then shut down
      tags: [Agent]
  /v1/agent/maintenance:
    put:
      description: |-
        Put this agent's node into maintenance, or take it out.

        Permission: `node:write`.
      operationId: putAgentMaintenance
      parameters:
        - description: Whether maintenance mode is on.
          in: query
          name: enable
          required: true
          schema: {type: boolean}
        - description: Stored in the `Notes` of the maintenance check.
          in: query
          name: reason
          schema: {type: string}
        - description: Return 409 unless the agent has this node name, so that a load balancer cannot drain the wrong node.
          in: query
          name: expect-node
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Put this agent's node into maintenance, or take it out
      tags: [Agent services and checks]
  /v1/agent/members:
    get:
      description: |-
        List the members of the gossip pool, as this agent sees them.

        Permission: Filtered by `node:read`.
      operationId: getAgentMembers
      parameters:
        - description: With `true` or `1`, use the WAN pool.
          in: query
          name: wan
          schema: {type: string}
        - description: 'Only `_all` is accepted: there are no network segments.'
          in: query
          name: segment
          schema: {type: string}
        - allowEmptyValue: true
          description: Include each member's Lictor release.
          in: query
          name: releases
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: Ping the servers in the LAN pool, and mark those that do not respond within 3 seconds.
          in: query
          name: ping
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Member'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the members of the gossip pool, as this agent sees them
      tags: [Agent]
  /v1/agent/metrics:
    get:
      description: |-
        Read this agent's metrics.

        Permission: `agent:read`.
      operationId: getAgentMetrics
      parameters:
        - description: '`prometheus` selects the Prometheus format, as does `Accept: application/openmetrics-text` or `text/plain;version=0.0.4`.'
          in: query
          name: format
          schema: {type: string}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MetricsSummary'}
            text/plain:
              schema: {type: string}
          description: 'Success. Other forms: In the Prometheus format.'
        default: {$ref: '#/components/responses/Error'}
      summary: Read this agent's metrics
      tags: [Agent]
  /v1/agent/metrics/stream:
    get:
      description: |-
        Stream this agent's metrics: one JSON object every ten seconds.

        Permission: `agent:read`.
      operationId: getAgentMetricsStream
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MetricsSummary'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: 'Stream this agent''s metrics: one JSON object every ten seconds'
      tags: [Agent]
  /v1/agent/monitor:
    get:
      description: |-
        Stream this agent's log.

        Permission: `agent:read`.
      operationId: getAgentMonitor
      parameters:
        - description: '`trace`, `debug`, `info` (the default), `warn` or `error`.'
          in: query
          name: loglevel
          schema: {type: string}
        - allowEmptyValue: true
          description: Write each line as JSON.
          in: query
          name: logjson
          schema:
            enum: ["", "true"]
            type: string
      responses:
        "200":
          content:
            text/plain:
              schema: {type: string}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Stream this agent's log
      tags: [Agent]
  /v1/agent/problems:
    get:
      description: |-
        List what keeps failing on this agent, with the last error, root cause first.

        Permission: `agent:read`. With `tokens`, also `service:read`. A sidecar is listed only with `service:read` on its own name.
      operationId: getAgentProblems
      parameters:
        - allowEmptyValue: true
          description: Instead list the log's distinct warnings and errors of the last 15 minutes, up to 64, oldest first.
          in: query
          name: log
          schema:
            enum: ["", "true"]
            type: string
        - description: Instead list the registrations of this service and its sidecars whose ACL token can no longer sync them.
          in: query
          name: tokens
          schema: {type: string}
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - items: {$ref: '#/components/schemas/Problem'}
                    type: array
                  - items: {$ref: '#/components/schemas/LoggingWarning'}
                    type: array
                  - items: {$ref: '#/components/schemas/TokenFault'}
                    type: array
          description: 'Success. Other forms: With `log`. With `tokens`.'
        default: {$ref: '#/components/responses/Error'}
      summary: List what keeps failing on this agent, with the last error, root cause first
      tags: [Agent]
  /v1/agent/ready:
    get:
      description: |-
        Report readiness: 200, or 503 with the reason. A server must be a Raft peer that has applied all committed entries and can write its log. A client agent must reach a server that knows a leader.

        Permission: None.
      operationId: getAgentReady
      parameters:
        - allowEmptyValue: true
          description: Also require this agent to be a voting server.
          in: query
          name: voter
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: 'Also pass for a server without a leader that can answer DNS: it has passed this check since it started, and `dns_config.allow_stale` is on.'
          in: query
          name: leaderless
          schema:
            enum: ["", "true"]
            type: string
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: 'Report readiness: 200, or 503 with the reason'
      tags: [Agent]
  /v1/agent/reload:
    put:
      description: |-
        Reload the configuration. The header `X-Lictor-Restart-Required` lists any changed keys that only a restart applies.

        Permission: `agent:write`.
      operationId: putAgentReload
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Reload the configuration
      tags: [Agent]
  /v1/agent/restart:
    put:
      description: |-
        Restart with the installed binary, without leaving the cluster. After a 200, `/v1/agent/ready` fails until the new agent serves. A 409 gives the reason for a refusal, such as an invalid configuration, and the agent keeps running. A voter waits about five seconds for its turn. Repeat a request that is refused with `quorum_at_risk`.

        Permission: `agent:write`.
      operationId: putAgentRestart
      parameters:
        - allowEmptyValue: true
          description: Restart although the cluster cannot spare this server.
          in: query
          name: force
          schema:
            enum: ["", "true"]
            type: string
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Restart with the installed binary, without leaving the cluster
      tags: [Agent]
  /v1/agent/security:
    get:
      description: |-
        List insecure settings and their fixes.

        Permission: `agent:read`.
      operationId: getAgentSecurity
      parameters:
        - allowEmptyValue: true
          description: Also list ACL settings that keep DNS from resolving services.
          in: query
          name: warnings
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/SecurityFinding'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List insecure settings and their fixes
      tags: [Agent]
  /v1/agent/self:
    get:
      description: |-
        Read this agent's configuration, gossip member and statistics. Secrets are hidden.

        Permission: `agent:read`.
      operationId: getAgentSelf
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AgentSelf'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read this agent's configuration, gossip member and statistics
      tags: [Agent]
  /v1/agent/service/deregister/{id}:
    put:
      description: |-
        Remove a service and its checks.

        Permission: `service:write`.
      operationId: putAgentServiceDeregisterById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Remove a service and its checks
      tags: [Agent services and checks]
  /v1/agent/service/maintenance/{id}:
    put:
      description: |-
        Put a service of this agent into maintenance, or take it out.

        Permission: `service:write`.
      operationId: putAgentServiceMaintenanceById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - description: Whether maintenance mode is on.
          in: query
          name: enable
          required: true
          schema: {type: boolean}
        - description: Stored in the `Notes` of the maintenance check.
          in: query
          name: reason
          schema: {type: string}
        - description: Return 409 unless the agent has this node name, so that a load balancer cannot drain the wrong node.
          in: query
          name: expect-node
          schema: {type: string}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Put a service of this agent into maintenance, or take it out
      tags: [Agent services and checks]
  /v1/agent/service/register:
    put:
      description: |-
        Register or replace a service and its checks. Keys may also be in snake_case, as in configuration files.

        Permission: `service:write`. For a proxy, also on its destination.
      operationId: putAgentServiceRegister
      parameters:
        - allowEmptyValue: true
          description: Remove the service's checks that the body omits.
          in: query
          name: replace-existing-checks
          schema:
            enum: ["", "true"]
            type: string
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CatalogServiceDefinition'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Register or replace a service and its checks
      tags: [Agent services and checks]
  /v1/agent/service/{id}:
    get:
      description: |-
        Read a service of this agent. To block until it changes, pass `hash` instead of an index.

        Permission: `service:read`.
      operationId: getAgentServiceById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - description: Block while the `X-Consul-ContentHash` header would have this value.
          in: query
          name: hash
          schema: {type: string}
        - description: The longest time to block.
          in: query
          name: wait
          schema: {type: string}
        - allowEmptyValue: true
          description: Include the proxy's `AccessLogs`.
          in: query
          name: access-logs
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: 'Include the proxy''s `EnvoyExtensions`. For the built-in proxy: a blocking query with `service:write` on the destination also marks the sidecar in the catalog with the metadata key `lictor-builtin-proxy`.'
          in: query
          name: envoy-extensions
          schema:
            enum: ["", "true"]
            type: string
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AgentService'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read a service of this agent
      tags: [Agent services and checks]
  /v1/agent/services:
    get:
      description: |-
        List the services of this agent by ID.

        Permission: Filtered by `service:read`.
      operationId: getAgentServices
      parameters:
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                additionalProperties: {$ref: '#/components/schemas/AgentService'}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the services of this agent by ID
      tags: [Agent services and checks]
  /v1/agent/token/{kind}:
    put:
      description: |-
        Set a token that this agent uses. The kind is `default`, `agent`, `agent_recovery`, `replication`, `config_file_service_registration` or `dns`.

        Permission: `agent:write`.
      operationId: putAgentTokenByKind
      parameters:
        - description: The kind of object.
          in: path
          name: kind
          required: true
          schema: {type: string}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                Token: {type: string}
              type: object
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Set a token that this agent uses
      tags: ['ACL tokens, policies and roles']
  /v1/agent/version:
    get:
      description: |-
        Read the build's `SHA`, `BuildDate` and `HumanVersion`, which is the version of Consul that it reports.

        Permission: None.
      operationId: getAgentVersion
      responses:
        "200":
          content:
            application/json:
              schema:
                additionalProperties: {type: string}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the build's `SHA`, `BuildDate` and `HumanVersion`, which is the version of Consul that it reports
      tags: [Agent]
  /v1/catalog/connect/{service}:
    get:
      description: |-
        List the instances that accept mesh connections for a service, such as its proxies.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getCatalogConnectByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: Only instances that have this tag.
          in: query
          name: tag
          schema:
            items: {type: string}
            type: array
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - allowEmptyValue: true
          description: Merge `proxy-defaults` and `service-defaults` into each proxy and gateway.
          in: query
          name: merge-central-config
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogServiceNode'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the instances that accept mesh connections for a service, such as its proxies
      tags: [Catalog]
  /v1/catalog/datacenters:
    get:
      description: |-
        List the known datacenters, nearest first.

        Permission: None.
      operationId: getCatalogDatacenters
      parameters:
        - {$ref: '#/components/parameters/cached'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {type: string}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the known datacenters, nearest first
      tags: [Catalog]
  /v1/catalog/deregister:
    put:
      description: |-
        Remove a service, a check, or a whole node if neither ID is given. A `Datacenter` in the body overrides `dc`.

        Permission: `node:write`. For a service or its check, `service:write` also suffices.
      operationId: putCatalogDeregister
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CatalogDeregister'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Remove a service, a check, or a whole node if neither ID is given
      tags: [Catalog]
  /v1/catalog/gateway-services/{gateway}:
    get:
      description: |-
        List the services that are linked to a gateway.

        Permission: `service:read` on the gateway. The list is filtered by `service:read`.
      operationId: getCatalogGatewayServicesByGateway
      parameters:
        - description: The gateway's service name.
          in: path
          name: gateway
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogGatewayService'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the services that are linked to a gateway
      tags: [Catalog]
  /v1/catalog/maintenance/{node}:
    put:
      description: |-
        Put a node or an instance into [maintenance](health.md#maintenance-mode), or take it out, through any agent.

        Permission: `node:write` for a node, or `service:write` for an instance.
      operationId: putCatalogMaintenanceByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - description: Whether maintenance mode is on.
          in: query
          name: enable
          required: true
          schema: {type: boolean}
        - description: Stored in the `Notes` of the maintenance check.
          in: query
          name: reason
          schema: {type: string}
        - description: The ID of an instance. Omit it for the whole node.
          in: query
          name: service
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Put a node or an instance into maintenance, or take it out, through any agent
      tags: [Catalog]
  /v1/catalog/node-services/{node}:
    get:
      description: |-
        Read a node with an array of its instances. A filter selects instances.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getCatalogNodeServicesByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - allowEmptyValue: true
          description: Merge `proxy-defaults` and `service-defaults` into each proxy and gateway.
          in: query
          name: merge-central-config
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CatalogNodeServiceList'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a node with an array of its instances
      tags: [Catalog]
  /v1/catalog/node/{node}:
    get:
      description: |-
        Read a node with its instances by ID, or `null`. A filter selects instances.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getCatalogNodeByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - {$ref: '#/components/schemas/CatalogNodeServices'}
                  - {type: "null"}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a node with its instances by ID, or `null`
      tags: [Catalog]
  /v1/catalog/nodes:
    get:
      description: |-
        List nodes.

        Permission: Filtered by `node:read`.
      operationId: getCatalogNodes
      parameters:
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogNode'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List nodes
      tags: [Catalog]
  /v1/catalog/register:
    put:
      description: |-
        Register or update a node, with an optional service and checks. A `Datacenter` in the body overrides `dc`. For a node that runs an agent, use the agent's endpoints, or anti-entropy undoes the change.

        Permission: `node:write` to change the node or its checks, and `service:write` for a service, its checks and a proxy's destination.
      operationId: putCatalogRegister
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CatalogRegister'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Register or update a node, with an optional service and checks
      tags: [Catalog]
  /v1/catalog/service/{service}:
    get:
      description: |-
        List the instances of a service, whatever their health.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getCatalogServiceByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: Only instances that have this tag.
          in: query
          name: tag
          schema:
            items: {type: string}
            type: array
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - allowEmptyValue: true
          description: Merge `proxy-defaults` and `service-defaults` into each proxy and gateway.
          in: query
          name: merge-central-config
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogServiceNode'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the instances of a service, whatever their health
      tags: [Catalog]
  /v1/catalog/services:
    get:
      description: |-
        List service names, each with the tags of its instances. A filter sees the rows of `/v1/catalog/service`.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getCatalogServices
      parameters:
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                additionalProperties:
                  items: {type: string}
                  type: [array, "null"]
                type: object
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List service names, each with the tags of its instances
      tags: [Catalog]
  /v1/config:
    put:
      description: |-
        Create or replace a config entry, in the primary datacenter. Keys may also be in snake_case. The [service mesh pages](../mesh/overview.md) explain the kinds. Returns `false` if `cas` does not match.

        Permission: `service:write` for `service-defaults`, `service-router`, `service-splitter` and `service-resolver`, `intention:write` for `service-intentions`, and `mesh:write` for other kinds.
      operationId: putConfig
      parameters:
        - description: Write only if this is the entry's `ModifyIndex`. With 0, write only if it does not exist.
          in: query
          name: cas
          schema: {format: int64, type: integer}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ConfigEntry'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create or replace a config entry, in the primary datacenter
      tags: [Config entries]
  /v1/config/{kind}:
    get:
      description: |-
        List the config entries of a kind, such as `service-defaults`.

        Permission: Filtered by the permission to read each entry, such as `service:read`.
      operationId: getConfigByKind
      parameters:
        - description: The kind of object.
          in: path
          name: kind
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ConfigEntry'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the config entries of a kind, such as `service-defaults`
      tags: [Config entries]
  /v1/config/{kind}/{name}:
    delete:
      description: |-
        Delete a config entry, in the primary datacenter.

        Permission: `service:write` for `service-defaults`, `service-router`, `service-splitter` and `service-resolver`, `intention:write` for `service-intentions`, and `mesh:write` for other kinds.
      operationId: deleteConfigByKindByName
      parameters:
        - description: The kind of object.
          in: path
          name: kind
          required: true
          schema: {type: string}
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - description: Delete only if this is the entry's `ModifyIndex`.
          in: query
          name: cas
          schema: {format: int64, type: integer}
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - properties: {}
                    type: object
                  - {type: boolean}
          description: 'Success. Other forms: With `cas`, whether the entry was deleted.'
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a config entry, in the primary datacenter
      tags: [Config entries]
    get:
      description: |-
        Read a config entry.

        Permission: `service:read` for service and gateway kinds, `intention:read` for `service-intentions`, none for `proxy-defaults` and `mesh`, and `mesh:read` for other kinds.
      operationId: getConfigByKindByName
      parameters:
        - description: The kind of object.
          in: path
          name: kind
          required: true
          schema: {type: string}
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: 'Instead of the entry, return an object with `Warnings`: those that `lictor config write` prints for it, about the proxies of this agent''s datacenter.'
          in: query
          name: warnings
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ConfigEntry'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a config entry
      tags: [Config entries]
  /v1/connect/ca/configuration:
    get:
      description: |-
        Read the [CA configuration](../mesh/ca.md).

        Permission: `operator:write`.
      operationId: getConnectCaConfiguration
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Config: {}
                  CreateIndex: {format: int64, type: integer}
                  ForceWithoutCrossSigning: {type: boolean}
                  ModifyIndex: {format: int64, type: integer}
                  Provider: {type: string}
                  State: {}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the CA configuration
      tags: [Mesh certificates]
    put:
      description: |-
        Change the CA configuration. A new key or root certificate starts a root rotation.

        Permission: `operator:write`.
      operationId: putConnectCaConfiguration
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                Config: {}
                CreateIndex: {format: int64, type: integer}
                ForceWithoutCrossSigning: {type: boolean}
                ModifyIndex: {format: int64, type: integer}
                Provider: {type: string}
                State: {}
              type: object
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Change the CA configuration
      tags: [Mesh certificates]
  /v1/connect/ca/roots:
    get:
      description: |-
        List the trusted root certificates.

        Permission: None.
      operationId: getConnectCaRoots
      parameters:
        - description: With `true`, return the roots and intermediates as PEM.
          in: query
          name: pem
          schema: {type: boolean}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CARoots'}
            application/pem-certificate-chain:
              schema: {type: string}
          description: 'Success. Other forms: With `pem=true`.'
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the trusted root certificates
      tags: [Mesh certificates]
  /v1/connect/intentions:
    get:
      description: |-
        List intentions.

        Permission: Filtered by `intention:read` on the destination or the source.
      operationId: getConnectIntentions
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ConfigIntention'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List intentions
      tags: [Intentions]
    post:
      description: |-
        Create an intention with an ID. Prefer `PUT /v1/connect/intentions/exact`.

        Permission: `intention:write` on the destination.
      operationId: postConnectIntentions
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ConfigIntention'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ID: {type: string}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create an intention with an ID
      tags: [Intentions]
  /v1/connect/intentions/check:
    get:
      description: |-
        Report whether intentions allow a connection between two services.

        Permission: `service:read` on the destination.
      operationId: getConnectIntentionsCheck
      parameters:
        - description: The calling service.
          in: query
          name: source
          required: true
          schema: {type: string}
        - description: The called service.
          in: query
          name: destination
          required: true
          schema: {type: string}
        - description: Only `consul` is accepted.
          in: query
          name: source-type
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Allowed: {type: boolean}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Report whether intentions allow a connection between two services
      tags: [Intentions]
  /v1/connect/intentions/exact:
    delete:
      description: |-
        Delete the intention between two services.

        Permission: `intention:write` on the destination.
      operationId: deleteConnectIntentionsExact
      parameters:
        - description: The calling service, `*`, or `peer:PEER/SERVICE`.
          in: query
          name: source
          required: true
          schema: {type: string}
        - description: The called service, or `*`.
          in: query
          name: destination
          required: true
          schema: {type: string}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete the intention between two services
      tags: [Intentions]
    get:
      description: |-
        Read the intention between two services.

        Permission: `intention:read` on the destination or the source.
      operationId: getConnectIntentionsExact
      parameters:
        - description: The calling service, `*`, or `peer:PEER/SERVICE`.
          in: query
          name: source
          required: true
          schema: {type: string}
        - description: The called service, or `*`.
          in: query
          name: destination
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ConfigIntention'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the intention between two services
      tags: [Intentions]
    put:
      description: |-
        Create or replace the intention between two services. Set `Action` to `allow` or `deny`, or give `Permissions`.

        Permission: `intention:write` on the destination.
      operationId: putConnectIntentionsExact
      parameters:
        - description: The calling service, `*`, or `peer:PEER/SERVICE`.
          in: query
          name: source
          required: true
          schema: {type: string}
        - description: The called service, or `*`.
          in: query
          name: destination
          required: true
          schema: {type: string}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ConfigIntention'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create or replace the intention between two services
      tags: [Intentions]
  /v1/connect/intentions/match:
    get:
      description: |-
        List the intentions that apply to each name, in order of precedence.

        Permission: `intention:read` on each name.
      operationId: getConnectIntentionsMatch
      parameters:
        - description: Whether the names are a `source` or a `destination`.
          in: query
          name: by
          required: true
          schema: {type: string}
        - description: A service name.
          in: query
          name: name
          required: true
          schema:
            items: {type: string}
            type: array
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                additionalProperties:
                  items: {$ref: '#/components/schemas/ConfigIntention'}
                  type: [array, "null"]
                type: object
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the intentions that apply to each name, in order of precedence
      tags: [Intentions]
  /v1/connect/intentions/{id}:
    delete:
      description: |-
        Delete an intention by ID.

        Permission: `intention:write` on the destination.
      operationId: deleteConnectIntentionsById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete an intention by ID
      tags: [Intentions]
    get:
      description: |-
        Read an intention by ID.

        Permission: `intention:read` on the destination or the source.
      operationId: getConnectIntentionsById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ConfigIntention'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read an intention by ID
      tags: [Intentions]
    put:
      description: |-
        Replace an intention by ID.

        Permission: `intention:write` on the destination.
      operationId: putConnectIntentionsById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ConfigIntention'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ID: {type: string}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace an intention by ID
      tags: [Intentions]
  /v1/coordinate/datacenters:
    get:
      description: |-
        List the WAN coordinates of the servers, by datacenter.

        Permission: None.
      operationId: getCoordinateDatacenters
      parameters:
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CoordinateDatacenter'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the WAN coordinates of the servers, by datacenter
      tags: [Network coordinates]
  /v1/coordinate/node/{node}:
    get:
      description: |-
        Read the LAN coordinates of a node, or 404.

        Permission: `node:read`.
      operationId: getCoordinateNodeByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - description: Only coordinates that were stored with this `Segment`.
          in: query
          name: segment
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CoordinateEntry'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read the LAN coordinates of a node, or 404
      tags: [Network coordinates]
  /v1/coordinate/nodes:
    get:
      description: |-
        List the LAN coordinates of all nodes.

        Permission: Filtered by `node:read`.
      operationId: getCoordinateNodes
      parameters:
        - description: Only coordinates that were stored with this `Segment`.
          in: query
          name: segment
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CoordinateEntry'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the LAN coordinates of all nodes
      tags: [Network coordinates]
  /v1/coordinate/update:
    put:
      description: |-
        Set the coordinate of a node. The servers store it with their next batch.

        Permission: `node:write`.
      operationId: putCoordinateUpdate
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CoordinateUpdate'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Set the coordinate of a node
      tags: [Network coordinates]
  /v1/discovery-chain/{service}:
    get:
      description: |-
        Compile the routers, splitters and resolvers of a service into its discovery chain.

        Permission: `service:read`.
      operationId: getDiscoveryChainByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: Compile the chain as seen from this datacenter.
          in: query
          name: compile-dc
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Chain:
                    anyOf:
                      - {$ref: '#/components/schemas/DiscoveryChain'}
                      - {type: "null"}
                type: object
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Compile the routers, splitters and resolvers of a service into its discovery chain
      tags: [Config entries]
    post:
      description: |-
        Compile a discovery chain with the overrides of an upstream.

        Permission: `service:read`.
      operationId: postDiscoveryChainByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: Compile the chain as seen from this datacenter.
          in: query
          name: compile-dc
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DiscoveryOverrides'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Chain:
                    anyOf:
                      - {$ref: '#/components/schemas/DiscoveryChain'}
                      - {type: "null"}
                type: object
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Compile a discovery chain with the overrides of an upstream
      tags: [Config entries]
  /v1/event/fire/{name}:
    put:
      description: |-
        Broadcast a user event by gossip, without a guarantee of delivery. The body is an optional payload.

        Permission: `event:write`.
      operationId: putEventFireByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - description: Only nodes whose name matches this regular expression.
          in: query
          name: node
          schema: {type: string}
        - description: Only nodes with a service that matches this regular expression.
          in: query
          name: service
          schema: {type: string}
        - description: With `service`, only instances with a tag that matches this regular expression.
          in: query
          name: tag
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/octet-stream:
            schema: {format: binary, type: string}
        required: false
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserEvent'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Broadcast a user event by gossip, without a guarantee of delivery
      tags: [Events]
  /v1/event/list:
    get:
      description: |-
        List the recent events that this agent has received. The index identifies the last event, and does not grow.

        Permission: Filtered by `event:read`.
      operationId: getEventList
      parameters:
        - description: Only events with this name.
          in: query
          name: name
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/filter'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/UserEvent'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the recent events that this agent has received
      tags: [Events]
  /v1/exported-services:
    get:
      description: |-
        List the services that the `exported-services` config entry exports, with their consumers.

        Permission: `mesh:read`.
      operationId: getExportedServices
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ConfigExport'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the services that the `exported-services` config entry exports, with their consumers
      tags: [Config entries]
  /v1/health/checks/{service}:
    get:
      description: |-
        List the checks of a service.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getHealthChecksByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogCheck'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the checks of a service
      tags: [Health]
  /v1/health/connect/{service}:
    get:
      description: |-
        List the instances that accept mesh connections for a service, each with its node and checks.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getHealthConnectByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Only instances whose checks all pass.
          in: query
          name: passing
          schema:
            enum: ["", "true"]
            type: string
        - description: Only instances that have this tag.
          in: query
          name: tag
          schema:
            items: {type: string}
            type: array
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - allowEmptyValue: true
          description: Merge `proxy-defaults` and `service-defaults` into each proxy and gateway.
          in: query
          name: merge-central-config
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogEntry'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the instances that accept mesh connections for a service, each with its node and checks
      tags: [Health]
  /v1/health/history:
    get:
      description: |-
        List the [health history](health.md#see-when-a-check-changed), newest event first. Returns 400 if the history is off.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getHealthHistory
      parameters:
        - description: Events of this service, and of the node checks on the nodes that now run it.
          in: query
          name: service
          schema: {type: string}
        - description: Events of this node.
          in: query
          name: node
          schema: {type: string}
        - description: Events of this instance.
          in: query
          name: service-id
          schema: {type: string}
        - description: Events of this check ID.
          in: query
          name: check
          schema: {type: string}
        - description: Events of this `Type`.
          in: query
          name: type
          schema: {type: string}
        - description: Events from an RFC 3339 time on, or within a duration such as `12h`.
          in: query
          name: since
          schema: {type: string}
        - allowEmptyValue: true
          description: For each check, only the event that gave it its status.
          in: query
          name: latest
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: 'With `latest`: only critical and warning checks.'
          in: query
          name: failing
          schema:
            enum: ["", "true"]
            type: string
        - description: 'With `latest` and `service`: only the instances on this node.'
          in: query
          name: "on"
          schema:
            items: {type: string}
            type: array
        - description: The page size, at most 1,000. The default is 100, or no limit with `latest`.
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - description: The `X-Lictor-Next-Cursor` header of the previous page.
          in: query
          name: cursor
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/HealthEvent'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the health history, newest event first
      tags: [Health]
  /v1/health/ingress/{service}:
    get:
      description: |-
        List the ingress gateways of a service, each with its node and checks.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getHealthIngressByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Only instances whose checks all pass.
          in: query
          name: passing
          schema:
            enum: ["", "true"]
            type: string
        - description: Only instances that have this tag.
          in: query
          name: tag
          schema:
            items: {type: string}
            type: array
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - allowEmptyValue: true
          description: Merge `proxy-defaults` and `service-defaults` into each proxy and gateway.
          in: query
          name: merge-central-config
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogEntry'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the ingress gateways of a service, each with its node and checks
      tags: [Health]
  /v1/health/node/{node}:
    get:
      description: |-
        List the checks of a node and of its services.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getHealthNodeByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogCheck'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the checks of a node and of its services
      tags: [Health]
  /v1/health/service/{service}:
    get:
      description: |-
        List the instances of a service, each with its node and checks. Use this for service discovery.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getHealthServiceByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Only instances whose checks all pass.
          in: query
          name: passing
          schema:
            enum: ["", "true"]
            type: string
        - description: Only instances that have this tag.
          in: query
          name: tag
          schema:
            items: {type: string}
            type: array
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - allowEmptyValue: true
          description: Merge `proxy-defaults` and `service-defaults` into each proxy and gateway.
          in: query
          name: merge-central-config
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogEntry'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the instances of a service, each with its node and checks
      tags: [Health]
  /v1/health/state/{state}:
    get:
      description: |-
        List the checks that have a status.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getHealthStateByState
      parameters:
        - description: One of any, passing, warning and critical.
          in: path
          name: state
          required: true
          schema: {type: string}
        - description: Only nodes that have this metadata, as KEY:VALUE.
          in: query
          name: node-meta
          schema:
            items: {type: string}
            type: array
        - description: Sort by round-trip time from this node. `_agent` is this agent.
          in: query
          name: near
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/CatalogCheck'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the checks that have a status
      tags: [Health]
  /v1/internal/acl/authorize:
    post:
      description: |-
        Check up to 64 permissions of the request's token. The access `write-any` asks whether any name that starts with `Segment` is writable. With `dc`, that datacenter's policies and the local default policy apply.

        Permission: None.
      operationId: postInternalAclAuthorize
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              items: {$ref: '#/components/schemas/Authorization'}
              type: array
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Decision'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Check up to 64 permissions of the request's token
      tags: ['ACL tokens, policies and roles']
  /v1/internal/federation-state/{name}:
    get:
      description: |-
        Read the mesh gateways that a datacenter has reported, or return 404. Returns 501 unless WAN federation through mesh gateways is in effect.

        Permission: `operator:read`.
      operationId: getInternalFederationStateByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/FederationStateReply'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read the mesh gateways that a datacenter has reported, or return 404
      tags: [Internal endpoints]
  /v1/internal/federation-states:
    get:
      description: |-
        List the federation states, which hold each datacenter's mesh gateways. Returns 501 unless WAN federation through mesh gateways is in effect.

        Permission: `operator:read`.
      operationId: getInternalFederationStates
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/FederationstateState'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the federation states, which hold each datacenter's mesh gateways
      tags: [Internal endpoints]
  /v1/internal/federation-states/mesh-gateways:
    get:
      description: |-
        List the mesh gateways in the federation states, by datacenter. Returns 501 unless WAN federation through mesh gateways is in effect.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getInternalFederationStatesMeshGateways
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                additionalProperties:
                  items: {$ref: '#/components/schemas/CatalogEntry'}
                  type: [array, "null"]
                type: object
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the mesh gateways in the federation states, by datacenter
      tags: [Internal endpoints]
  /v1/internal/service-virtual-ip:
    put:
      description: |-
        Replace the manual virtual IPs of a service.

        Permission: `service:write`, also on each service that loses an address.
      operationId: putInternalServiceVirtualIp
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              properties:
                ManualVIPs:
                  items: {type: string}
                  type: [array, "null"]
                Service: {type: string}
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Found: {type: boolean}
                  UnassignedFrom:
                    items: {$ref: '#/components/schemas/PeeredServiceName'}
                    type: [array, "null"]
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace the manual virtual IPs of a service
      tags: [Internal endpoints]
  /v1/internal/ui/catalog-overview:
    get:
      description: |-
        Count the nodes, instances and checks by status.

        Permission: `operator:read`. Only what the token may read is counted.
      operationId: getInternalUiCatalogOverview
      parameters:
        - allowEmptyValue: true
          description: Count all instances in one row and omit `Checks`, which is cheaper. Consul servers ignore it.
          in: query
          name: totals
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SummaryOverview'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Count the nodes, instances and checks by status
      tags: [Internal endpoints]
  /v1/internal/ui/exported-services:
    get:
      description: |-
        List the services that are exported to a peer.

        Permission: Filtered by `service:read` and `node:read`. With `mesh:write`, all are listed.
      operationId: getInternalUiExportedServices
      parameters:
        - description: The name of the peer.
          in: query
          name: peer
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/SummaryListedService'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the services that are exported to a peer
      tags: [Internal endpoints]
  /v1/internal/ui/gateway-intentions/{gateway}:
    get:
      description: |-
        List the intentions for the services of a gateway.

        Permission: `service:read` on the gateway. The list is filtered.
      operationId: getInternalUiGatewayIntentionsByGateway
      parameters:
        - description: The gateway's service name.
          in: path
          name: gateway
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ConfigIntention'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the intentions for the services of a gateway
      tags: [Internal endpoints]
  /v1/internal/ui/gateway-services-nodes/{gateway}:
    get:
      description: |-
        Summarize the services that are linked to a gateway.

        Permission: `service:read` on the gateway. The list is filtered.
      operationId: getInternalUiGatewayServicesNodesByGateway
      parameters:
        - description: The gateway's service name.
          in: path
          name: gateway
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Add `InstanceHealth`, which counts instances by status.
          in: query
          name: instance-health
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Summary'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Summarize the services that are linked to a gateway
      tags: [Internal endpoints]
  /v1/internal/ui/metrics-proxy/{path}:
    get:
      description: |-
        Not implemented: returns 501, or 404 if the UI is disabled.

        Permission: None.
      operationId: getInternalUiMetricsProxyByPath
      parameters:
        - description: Any path.
          in: path
          name: path
          required: true
          schema: {type: string}
      responses:
        default: {$ref: '#/components/responses/Error'}
      summary: 'Not implemented: returns 501, or 404 if the UI is disabled'
      tags: [Internal endpoints]
  /v1/internal/ui/node/{node}:
    get:
      description: |-
        Read a node with its instances and checks, or 404.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getInternalUiNodeByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SummaryNode'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a node with its instances and checks, or 404
      tags: [Internal endpoints]
  /v1/internal/ui/nodes:
    get:
      description: |-
        List nodes, each with its instances and checks.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getInternalUiNodes
      parameters:
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/SummaryNode'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List nodes, each with its instances and checks
      tags: [Internal endpoints]
  /v1/internal/ui/nodes/page:
    get:
      description: |-
        Read one page of the local nodes with their failing checks, the unhealthiest first. With Consul servers, the agent builds the page, sends no index and does not block.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getInternalUiNodesPage
      parameters:
        - description: Words that must all occur in a row's name, address or metadata, ignoring case.
          in: query
          name: search
          schema: {type: string}
        - description: 'Comma-separated: `critical`, `warning`, `maintenance`, `sidecar-drained`, `passing` or `empty` (no checks).'
          in: query
          name: status
          schema: {type: string}
        - description: 'The sort key: `node`, `health`, `service-checks` or `address`. A leading `-` reverses it.'
          in: query
          name: sort
          schema: {type: string}
        - description: The number of rows to skip.
          in: query
          name: offset
          schema: {format: int64, type: integer}
        - description: The size of the page, from 1 to 500. The default is 50.
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SummaryNodePage'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read one page of the local nodes with their failing checks, the unhealthiest first
      tags: [Internal endpoints]
  /v1/internal/ui/oidc-auth-methods:
    get:
      description: |-
        List the names of the OIDC auth methods, for a login form.

        Permission: None.
      operationId: getInternalUiOidcAuthMethods
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/ACLOIDCMethodName'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the names of the OIDC auth methods, for a login form
      tags: [ACL auth methods and login]
  /v1/internal/ui/service-metrics/{service}:
    get:
      description: |-
        Read the traffic of a service and its edges from Prometheus. Returns 404 without `ui_config.service_metrics`, 502 if Prometheus fails, and 504 if it is slow.

        Permission: `service:read`. The lists are filtered.
      operationId: getInternalUiServiceMetricsByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServicemetricsReport'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the traffic of a service and its edges from Prometheus
      tags: [Internal endpoints]
  /v1/internal/ui/service-topology/{service}:
    get:
      description: |-
        List the upstreams and downstreams of a service.

        Permission: `service:read`. The lists are filtered.
      operationId: getInternalUiServiceTopologyByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: Empty for an ordinary service, or `ingress-gateway`.
          in: query
          name: kind
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Add `InstanceHealth`, which counts instances by status.
          in: query
          name: instance-health
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TopologySummary'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the upstreams and downstreams of a service
      tags: [Internal endpoints]
  /v1/internal/ui/service/{service}:
    get:
      description: |-
        Read the totals of a service, and one page of its instances, proxies, tags or upstreams. With Consul servers, the agent builds the page, sends no index and does not block.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getInternalUiServiceByService
      parameters:
        - description: A service name.
          in: path
          name: service
          required: true
          schema: {type: string}
        - description: Words that must all occur in a row's names, address, locality, tags or metadata, ignoring case.
          in: query
          name: search
          schema: {type: string}
        - description: 'Comma-separated: `critical`, `warning`, `maintenance`, `sidecar-drained`, `passing` or `empty` (no checks).'
          in: query
          name: status
          schema: {type: string}
        - description: 'The sort key: for instances and proxies, `instance`, `health`, `node` or `address`. A leading `-` reverses it.'
          in: query
          name: sort
          schema: {type: string}
        - description: The number of rows to skip.
          in: query
          name: offset
          schema: {format: int64, type: integer}
        - description: The size of the page, from 1 to 500. The default is 50.
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - description: '`instances`, `proxies`, `tags` or `upstreams`. Without it, only the totals are returned.'
          in: query
          name: list
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SummaryDetails'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read the totals of a service, and one page of its instances, proxies, tags or upstreams
      tags: [Internal endpoints]
  /v1/internal/ui/services:
    get:
      description: |-
        Summarize each service: its instances, tags and check counts.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getInternalUiServices
      parameters:
        - description: Read what was imported from this cluster peer.
          in: query
          name: peer
          schema: {type: string}
        - allowEmptyValue: true
          description: Add `InstanceHealth`, which counts instances by status, including the checks of their sidecars.
          in: query
          name: instance-health
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/SummaryListedService'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: 'Summarize each service: its instances, tags and check counts'
      tags: [Internal endpoints]
  /v1/internal/ui/services/page:
    get:
      description: |-
        Read one page of the service summaries, the unhealthiest first. `Nodes` is null. If `search` matches no service, it selects those with an instance whose ID, node name or address contains the whole text.

        Permission: Filtered by `node:read` and `service:read`.
      operationId: getInternalUiServicesPage
      parameters:
        - description: Words that must all occur in a row's name, peer, tags or external sources, ignoring case.
          in: query
          name: search
          schema: {type: string}
        - description: 'Comma-separated: `critical`, `warning`, `maintenance`, `sidecar-drained`, `passing` or `empty` (no checks).'
          in: query
          name: status
          schema: {type: string}
        - description: 'The sort key: `service`, `health` or `instances`. A leading `-` reverses it.'
          in: query
          name: sort
          schema: {type: string}
        - description: The number of rows to skip.
          in: query
          name: offset
          schema: {format: int64, type: integer}
        - description: The size of the page, from 1 to 500. The default is 50.
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - description: 'Comma-separated: `service`, `in-mesh`, `not-in-mesh`, `imported`, `connect-proxy` or a kind of gateway. By default, all but `connect-proxy`.'
          in: query
          name: kind
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SummaryServicePage'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read one page of the service summaries, the unhealthiest first
      tags: [Internal endpoints]
  /v1/kv-history/apply:
    put:
      description: |-
        Apply up to 1,000 changes of a plan. Keys that changed since the plan are returned in `Conflicts`.

        Permission: `key:write` on each key.
      operationId: putKvHistoryApply
      parameters:
        - description: A change note of up to 256 bytes, which KV history stores.
          in: query
          name: note
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KVHistoryRestore'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KVHistoryRestored'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Apply up to 1,000 changes of a plan
      tags: [Key/value store]
  /v1/kv-history/deleted/{prefix}:
    get:
      description: |-
        List the deletion of each key that can be restored.

        Permission: Filtered by `key:read`. Needs `key:list` on the prefix if `acl.enable_key_list_policy` is set.
      operationId: getKvHistoryDeletedByPrefix
      parameters:
        - description: A key prefix. It may be empty and may contain slashes.
          in: path
          name: prefix
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/KVRevision'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the deletion of each key that can be restored
      tags: [Key/value store]
  /v1/kv-history/plan/{prefix}:
    get:
      description: |-
        List the changes that would [roll a prefix back](kv-history.md#roll-back-a-prefix). Changes nothing.

        Permission: Filtered by `key:read`. Needs `key:list` on the prefix if `acl.enable_key_list_policy` is set.
      operationId: getKvHistoryPlanByPrefix
      parameters:
        - description: A key prefix. It may be empty and may contain slashes.
          in: path
          name: prefix
          required: true
          schema: {type: string}
        - description: 'The target: a Raft index or an RFC 3339 time.'
          in: query
          name: to
          required: true
          schema: {type: string}
        - description: 'For keys of live processes: `skip` or `include`. If omitted, they are listed in `Unreachable`.'
          in: query
          name: live
          schema: {type: string}
        - description: 'The maximum number of keys: 1,000 by default.'
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - description: 'Continue after this key: the `Next` of the previous response.'
          in: query
          name: after
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KVHistoryPlan'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the changes that would roll a prefix back
      tags: [Key/value store]
  /v1/kv-history/revisions/{key}:
    delete:
      description: |-
        Purge the history of a key.

        Permission: `key:write`. With `recurse`, on every key under the prefix.
      operationId: deleteKvHistoryRevisionsByKey
      parameters:
        - description: A key, or a prefix where a parameter says so. It may contain slashes.
          in: path
          name: key
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Purge every key that starts with the path. A request with `filter` is refused.
          in: query
          name: recurse
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Purge the history of a key
      tags: [Key/value store]
  /v1/kv-history/rollback/{key}:
    put:
      description: |-
        Write an earlier revision of a key again. Returns `false` if `cas` does not match.

        Permission: `key:write`.
      operationId: putKvHistoryRollbackByKey
      parameters:
        - description: A key, or a prefix where a parameter says so. It may contain slashes.
          in: path
          name: key
          required: true
          schema: {type: string}
        - description: The index of the revision.
          in: query
          name: revision
          required: true
          schema: {format: int64, type: integer}
        - description: The key's current `ModifyIndex`, or 0 if it is deleted.
          in: query
          name: cas
          required: true
          schema: {format: int64, type: integer}
        - description: A change note of up to 256 bytes, which KV history stores.
          in: query
          name: note
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Write an earlier revision of a key again
      tags: [Key/value store]
  /v1/kv-history/settings:
    get:
      description: |-
        List the prefixes that have [history](kv-history.md), with their limits and usage.

        Permission: Filtered by `key:read` on each prefix. With `operator:read`, all are listed.
      operationId: getKvHistorySettings
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/KVSetting'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the prefixes that have history, with their limits and usage
      tags: [Key/value store]
  /v1/kv-history/settings/{prefix}:
    delete:
      description: |-
        Disable history for a prefix.

        Permission: `operator:write`, and `key:write` on the whole prefix.
      operationId: deleteKvHistorySettingsByPrefix
      parameters:
        - description: A key prefix. It may be empty and may contain slashes.
          in: path
          name: prefix
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Disable history for a prefix
      tags: [Key/value store]
    put:
      description: |-
        Enable history for a prefix, or change its limits. The body is optional, and a limit of zero counts as omitted.

        Permission: `operator:write`, and `key:write` on the whole prefix.
      operationId: putKvHistorySettingsByPrefix
      parameters:
        - description: A key prefix. It may be empty and may contain slashes.
          in: path
          name: prefix
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KVSetting'}
        required: false
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Enable history for a prefix, or change its limits
      tags: [Key/value store]
  /v1/kv-list/{prefix}:
    get:
      description: |-
        List keys with their size, lock and last change, without values.

        Permission: Filtered by `key:read`. Needs `key:list` on the prefix if `acl.enable_key_list_policy` is set.
      operationId: getKvListByPrefix
      parameters:
        - description: A key prefix. It may be empty and may contain slashes.
          in: path
          name: prefix
          required: true
          schema: {type: string}
        - description: Group keys into folders at this separator.
          in: query
          name: separator
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/KVDetails'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List keys with their size, lock and last change, without values
      tags: [Key/value store]
  /v1/kv-search/{prefix}:
    get:
      description: |-
        Search key names and values. A search stops after about a second. If `Next` is set, pass it as `after` to continue.

        Permission: Filtered by `key:read`. Needs `key:list` on the prefix if `acl.enable_key_list_policy` is set.
      operationId: getKvSearchByPrefix
      parameters:
        - description: A key prefix. It may be empty and may contain slashes.
          in: path
          name: prefix
          required: true
          schema: {type: string}
        - description: The text to find.
          in: query
          name: q
          required: true
          schema: {type: string}
        - description: 'The maximum number of matches: 100 by default, at most 1,000.'
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - description: 'Continue after this key: the `Next` of the previous response.'
          in: query
          name: after
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KVSearchResult'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Search key names and values
      tags: [Key/value store]
  /v1/kv/{key}:
    delete:
      description: |-
        Delete a key or a prefix. Deleting a missing key succeeds.

        Permission: `key:write`. With `recurse`, on every key under the prefix.
      operationId: deleteKvByKey
      parameters:
        - description: A key, or a prefix where a parameter says so. It may contain slashes.
          in: path
          name: key
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Delete every key that starts with the path. A request with `filter` is refused.
          in: query
          name: recurse
          schema:
            enum: ["", "true"]
            type: string
        - description: Delete only if this is the key's `ModifyIndex`. Excludes `recurse`.
          in: query
          name: cas
          schema: {format: int64, type: integer}
        - description: A change note of up to 256 bytes, which KV history stores.
          in: query
          name: note
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a key or a prefix
      tags: [Key/value store]
    get:
      description: |-
        Read a key, or list a prefix. Returns an array with one entry, or 404 if nothing matches.

        Permission: `key:read`. Lists are filtered, and need `key:list` on the prefix if `acl.enable_key_list_policy` is set.
      operationId: getKvByKey
      parameters:
        - description: A key, or a prefix where a parameter says so. It may contain slashes.
          in: path
          name: key
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Return every entry whose key starts with the path.
          in: query
          name: recurse
          schema:
            enum: ["", "true"]
            type: string
        - description: With `recurse`, only the entries that [match this expression](api.md#filtering). Excludes `keys`.
          in: query
          name: filter
          schema: {type: string}
        - allowEmptyValue: true
          description: Return only the key names under the prefix.
          in: query
          name: keys
          schema:
            enum: ["", "true"]
            type: string
        - description: With `keys`, cut each name after the first separator that follows the prefix.
          in: query
          name: separator
          schema: {type: string}
        - description: Alias of `separator`.
          in: query
          name: seperator
          schema: {type: string}
        - allowEmptyValue: true
          description: Return the value alone, without JSON or base64.
          in: query
          name: raw
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: Return the key's revisions, newest first.
          in: query
          name: history
          schema:
            enum: ["", "true"]
            type: string
        - description: Return the revision written at this index.
          in: query
          name: revision
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - items: {$ref: '#/components/schemas/KVEntry'}
                    type: array
                  - items: {type: string}
                    type: array
                  - {$ref: '#/components/schemas/KVHistoryKey'}
                  - {$ref: '#/components/schemas/KVRevision'}
            text/plain:
              schema: {type: string}
          description: 'Success. Other forms: With `keys`. With `raw`. With `history`. With `revision`.'
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a key, or list a prefix
      tags: [Key/value store]
    put:
      description: |-
        Write a key. The body is the value. Returns `false` if the condition of `cas`, `acquire` or `release` fails. Those three exclude each other.

        Permission: `key:write`.
      operationId: putKvByKey
      parameters:
        - description: A key, or a prefix where a parameter says so. It may contain slashes.
          in: path
          name: key
          required: true
          schema: {type: string}
        - description: A number to store with the key.
          in: query
          name: flags
          schema: {format: int64, type: integer}
        - description: Write only if this is the key's `ModifyIndex`. With 0, write only if the key does not exist.
          in: query
          name: cas
          schema: {format: int64, type: integer}
        - description: Lock the key for this session ID.
          in: query
          name: acquire
          schema: {type: string}
        - description: Release the lock of this session ID.
          in: query
          name: release
          schema: {type: string}
        - description: Delete the key after this duration, from `1s` to `24h`.
          in: query
          name: ttl
          schema: {type: string}
        - description: A change note of up to 256 bytes, which KV history stores.
          in: query
          name: note
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/octet-stream:
            schema: {format: binary, type: string}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Write a key
      tags: [Key/value store]
  /v1/operator/accept-source:
    post:
      description: |-
        Resume [stopped replication](../operations/runbook.md#a-replication-source-was-replaced) from a datacenter whose data has another origin than before. Its data replaces the replicas. Returns 400 if none is stopped.

        Permission: `operator:write`.
      operationId: postOperatorAcceptSource
      parameters:
        - description: The datacenter to replicate from. Required.
          in: query
          name: source
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ReplicationAccepted'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Resume stopped replication from a datacenter whose data has another origin than before
      tags: [Operator]
  /v1/operator/autopilot/configuration:
    get:
      description: |-
        Read the autopilot configuration.

        Permission: `operator:read`.
      operationId: getOperatorAutopilotConfiguration
      parameters:
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AutopilotConfig'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the autopilot configuration
      tags: [Operator]
    put:
      description: |-
        Replace the autopilot configuration. Omitted fields get their defaults. Returns `false` if `cas` does not match.

        Permission: `operator:write`.
      operationId: putOperatorAutopilotConfiguration
      parameters:
        - description: Write only if this is the configuration's `ModifyIndex`.
          in: query
          name: cas
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AutopilotConfig'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace the autopilot configuration
      tags: [Operator]
  /v1/operator/autopilot/health:
    get:
      description: |-
        Read the health of each server, and how many may fail.

        Permission: `operator:read`.
      operationId: getOperatorAutopilotHealth
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterHealth'}
          description: Success.
        "429":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterHealth'}
            text/plain:
              schema: {type: string}
          description: A server is unhealthy.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the health of each server, and how many may fail
      tags: [Operator]
  /v1/operator/autopilot/state:
    get:
      description: |-
        Read autopilot's view of the servers: roles, redundancy zones, upgrade state and differing settings.

        Permission: `operator:read`.
      operationId: getOperatorAutopilotState
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AutopilotState'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: 'Read autopilot''s view of the servers: roles, redundancy zones, upgrade state and differing settings'
      tags: [Operator]
  /v1/operator/ca/roots:
    get:
      description: |-
        List the CA roots, and when each can be removed.

        Permission: `operator:read`.
      operationId: getOperatorCaRoots
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CARootStatuses'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the CA roots, and when each can be removed
      tags: [Mesh certificates]
  /v1/operator/ca/roots/{id}:
    delete:
      description: |-
        Remove an inactive CA root whose certificates have expired.

        Permission: `operator:write`.
      operationId: deleteOperatorCaRootsById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Remove the root although its certificates may be valid. Connections that use them fail.
          in: query
          name: force
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CARootRemoval'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Remove an inactive CA root whose certificates have expired
      tags: [Mesh certificates]
  /v1/operator/ca/trial:
    post:
      description: |-
        Sign trial certificates on this server with a snapshot's CA, for `migrate cutover`. A body without a CA passes.

        Permission: `acl:write`.
      operationId: postOperatorCaTrial
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CACandidate'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Sign trial certificates on this server with a snapshot's CA, for `migrate cutover`
      tags: [Mesh certificates]
  /v1/operator/cluster:
    get:
      description: |-
        Read the certificate settings and the enrolled hosts. Returns 400 in a cluster without enrollment.

        Permission: `operator:read`. Nodes are filtered by `node:read`.
      operationId: getOperatorCluster
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EnrollmentStatus'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the certificate settings and the enrolled hosts
      tags: [Enrollment]
  /v1/operator/cluster/adopt:
    put:
      description: |-
        Turn on enrollment with the CA that the agents already trust. This ends the way back to Consul.

        Permission: `acl:write` and `operator:write`.
      operationId: putOperatorClusterAdopt
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EnrollmentAdoptRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Turn on enrollment with the CA that the agents already trust
      tags: [Enrollment]
  /v1/operator/cluster/ca:
    get:
      description: |-
        Read the CA certificates that agents trust. The list is empty in a cluster without enrollment.

        Permission: None.
      operationId: getOperatorClusterCa
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EnrollmentRoots'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read the CA certificates that agents trust
      tags: [Enrollment]
  /v1/operator/cluster/datacenter/join:
    put:
      description: |-
        Connect a datacenter that was federated to the primary again.

        Permission: `acl:write` and `operator:write`.
      operationId: putOperatorClusterDatacenterJoin
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EnrollmentRejoinRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Connect a datacenter that was federated to the primary again
      tags: [Enrollment]
  /v1/operator/cluster/datacenter/promote:
    put:
      description: |-
        Make this datacenter the primary, and retire the former one. Every datacenter's servers then need a restart.

        Permission: `acl:write` and `operator:write`.
      operationId: putOperatorClusterDatacenterPromote
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EnrollmentPromoteRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Make this datacenter the primary, and retire the former one
      tags: [Enrollment]
  /v1/operator/cluster/datacenter/retire:
    put:
      description: |-
        Retire a secondary datacenter, and revoke its credential and its replication token.

        Permission: `acl:write` and `operator:write`.
      operationId: putOperatorClusterDatacenterRetire
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EnrollmentRetireRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Retire a secondary datacenter, and revoke its credential and its replication token
      tags: [Enrollment]
  /v1/operator/cluster/host/{node}:
    delete:
      description: |-
        Evict a host from Raft, gossip and the catalog, delete its ACL tokens and block its name.

        Permission: `acl:write` and `operator:write`.
      operationId: deleteOperatorClusterHostByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - allowEmptyValue: true
          description: Let another host take the name. Also works after an earlier removal.
          in: query
          name: free
          schema:
            enum: ["", "true"]
            type: string
        - allowEmptyValue: true
          description: Remove a server that is alive.
          in: query
          name: force
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EnrollmentRemoved'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Evict a host from Raft, gossip and the catalog, delete its ACL tokens and block its name
      tags: [Enrollment]
  /v1/operator/cluster/rotate-ca:
    put:
      description: |-
        Run a step of the agent CA's rotation. Returns 409 if live agents or datacenters still lack the previous step after 20 seconds.

        Permission: `acl:write` and `operator:write`.
      operationId: putOperatorClusterRotateCa
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EnrollmentRotateRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EnrollmentRotated'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Run a step of the agent CA's rotation
      tags: [Enrollment]
  /v1/operator/cluster/rotate-gossip-key:
    put:
      description: |-
        Install a new gossip key, make it the primary key, and remove all others.

        Permission: `keyring:write`.
      operationId: putOperatorClusterRotateGossipKey
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Install a new gossip key, make it the primary key, and remove all others
      tags: [Enrollment]
  /v1/operator/cluster/rotate-wan-key:
    put:
      description: |-
        Replace the WAN gossip key of an enrolled federation, in its primary. Returns 409 if a datacenter lags for 20 seconds.

        Permission: `keyring:write`.
      operationId: putOperatorClusterRotateWanKey
      parameters:
        - allowEmptyValue: true
          description: Continue although a datacenter lags.
          in: query
          name: force
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Replace the WAN gossip key of an enrolled federation, in its primary
      tags: [Enrollment]
  /v1/operator/cluster/targets:
    get:
      description: |-
        List the servers, and the client agents that have not left, for Prometheus's `http_sd_configs`.

        Permission: Filtered by `agent:read`, which the token needs for at least one agent.
      operationId: getOperatorClusterTargets
      parameters:
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/EnrollmentTargetGroup'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the servers, and the client agents that have not left, for Prometheus's `http_sd_configs`
      tags: [Enrollment]
  /v1/operator/cluster/token:
    put:
      description: |-
        Create a join token.

        Permission: `acl:write` and `operator:write`.
      operationId: putOperatorClusterToken
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EnrollmentTokenRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EnrollmentCreatedToken'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a join token
      tags: [Enrollment]
  /v1/operator/cluster/token/{id}:
    delete:
      description: |-
        Revoke a join token. Hosts that used it stay enrolled.

        Permission: `acl:write` and `operator:write`.
      operationId: deleteOperatorClusterTokenById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Revoke a join token
      tags: [Enrollment]
  /v1/operator/cluster/tokens:
    get:
      description: |-
        List the join tokens, without their secrets.

        Permission: `operator:read`.
      operationId: getOperatorClusterTokens
      parameters:
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/EnrollmentTokenRecord'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the join tokens, without their secrets
      tags: [Enrollment]
  /v1/operator/federation-state/{name}:
    delete:
      description: |-
        Delete the federation state of a removed datacenter. Returns 409 while it has live servers. Returns 501 unless WAN federation through mesh gateways is in effect.

        Permission: `operator:write`.
      operationId: deleteOperatorFederationStateByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete the federation state of a removed datacenter
      tags: [Operator]
  /v1/operator/gateway-federation:
    get:
      description: |-
        Report this server's routes to other datacenters through mesh gateways, with the last attempt of each. A client agent returns 400.

        Permission: `operator:read`, or `agent:write` for this node, which `acl.tokens.agent_recovery` has before the primary is reached.
      operationId: getOperatorGatewayFederation
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WanrouteStatus'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Report this server's routes to other datacenters through mesh gateways, with the last attempt of each
      tags: [Operator]
  /v1/operator/gateway-federation/enable:
    post:
      description: |-
        Let `connect.enable_mesh_gateway_wan_federation` take effect in a datacenter that was not founded with it. Returns 400 if a server is down or lacks the key.

        Permission: `operator:write`.
      operationId: postOperatorGatewayFederationEnable
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Let `connect.enable_mesh_gateway_wan_federation` take effect in a datacenter that was not founded with it
      tags: [Operator]
  /v1/operator/keyring:
    delete:
      description: |-
        Remove a gossip key other than the primary key.

        Permission: `keyring:write`.
      operationId: deleteOperatorKeyring
      parameters:
        - description: Relay each member's response through this many other members, from 0 to 5.
          in: query
          name: relay-factor
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyringBody'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Remove a gossip key other than the primary key
      tags: [Operator]
    get:
      description: |-
        List the gossip keys of each pool, with the number of members that have each.

        Permission: `keyring:read`.
      operationId: getOperatorKeyring
      parameters:
        - description: Relay each member's response through this many other members, from 0 to 5.
          in: query
          name: relay-factor
          schema: {format: int64, type: integer}
        - description: Ask only the local datacenter's LAN pool.
          in: query
          name: local-only
          schema: {type: boolean}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/GossipKeyringResponse'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the gossip keys of each pool, with the number of members that have each
      tags: [Operator]
    post:
      description: |-
        Install a gossip key on all members.

        Permission: `keyring:write`.
      operationId: postOperatorKeyring
      parameters:
        - description: Relay each member's response through this many other members, from 0 to 5.
          in: query
          name: relay-factor
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyringBody'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Install a gossip key on all members
      tags: [Operator]
    put:
      description: |-
        Make an installed gossip key the primary key.

        Permission: `keyring:write`.
      operationId: putOperatorKeyring
      parameters:
        - description: Relay each member's response through this many other members, from 0 to 5.
          in: query
          name: relay-factor
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyringBody'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Make an installed gossip key the primary key
      tags: [Operator]
  /v1/operator/kv-replication:
    get:
      description: |-
        Read the status of each replicated KV prefix. `State` is `waiting`, `copying`, `following` or `failing`. Counts start with the current leader.

        Permission: `operator:read`.
      operationId: getOperatorKvReplication
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KVReplicationStatuses'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the status of each replicated KV prefix
      tags: [Operator]
  /v1/operator/quota:
    get:
      description: |-
        List the [quotas](quotas.md) with their usage.

        Permission: `operator:read`.
      operationId: getOperatorQuota
      parameters:
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/QuotaStatus'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the quotas with their usage
      tags: [Operator]
  /v1/operator/quota/{name}:
    delete:
      description: |-
        Delete a quota.

        Permission: `operator:write`.
      operationId: deleteOperatorQuotaByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a quota
      tags: [Operator]
    get:
      description: |-
        Read a quota with its usage.

        Permission: `operator:read`.
      operationId: getOperatorQuotaByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/QuotaStatus'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read a quota with its usage
      tags: [Operator]
    put:
      description: |-
        Create or replace a quota. The usage fields of a read are accepted and ignored.

        Permission: `operator:write`.
      operationId: putOperatorQuotaByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Quota'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create or replace a quota
      tags: [Operator]
  /v1/operator/raft/configuration:
    get:
      description: |-
        List the Raft peers.

        Permission: `operator:read`.
      operationId: getOperatorRaftConfiguration
      parameters:
        - allowEmptyValue: true
          description: Let any server respond, even without a leader.
          in: query
          name: stale
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Index: {format: int64, type: integer}
                  Servers:
                    items: {$ref: '#/components/schemas/RaftServer'}
                    type: [array, "null"]
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the Raft peers
      tags: [Operator]
  /v1/operator/raft/peer:
    delete:
      description: |-
        Remove a server from Raft. Give either `id` or `address`.

        Permission: `operator:write`.
      operationId: deleteOperatorRaftPeer
      parameters:
        - description: The server's node ID.
          in: query
          name: id
          schema: {type: string}
        - description: The server's Raft address, as IP:port.
          in: query
          name: address
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Remove a server from Raft
      tags: [Operator]
  /v1/operator/raft/transfer-leader:
    post:
      description: |-
        Transfer leadership to another voter.

        Permission: `operator:write`.
      operationId: postOperatorRaftTransferLeader
      parameters:
        - description: The node ID of the new leader. If omitted, the leader chooses.
          in: query
          name: id
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  Success: {type: boolean}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Transfer leadership to another voter
      tags: [Operator]
  /v1/operator/server-checks:
    get:
      description: |-
        Report which servers run the checks of [external services](../guides/external-services.md), and the checks that none can run.

        Permission: `operator:read`.
      operationId: getOperatorServerChecks
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ExternalStatus'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Report which servers run the checks of external services, and the checks that none can run
      tags: [Operator]
  /v1/operator/top:
    get:
      description: |-
        List the [heaviest callers](../operations/troubleshooting.md#the-servers-are-overloaded) of the last `WindowSeconds`. A server with an `Error` is missing from the sums. Needs no leader.

        Permission: `operator:read`. Names are shown only if the token may read them.
      operationId: getOperatorTop
      parameters:
        - description: '`requests` (the default), `writes`, `bytes` or `blocking`.'
          in: query
          name: sort
          schema: {type: string}
        - description: 'The rows of each table: 10 by default, at most 100.'
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TopReport'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the heaviest callers of the last `WindowSeconds`
      tags: [Operator]
  /v1/operator/upgrade:
    get:
      description: |-
        Read the [upgrade status](../operations/upgrade.md): each server's release, and the oldest release for a rollback.

        Permission: `operator:read`.
      operationId: getOperatorUpgrade
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RaftUpgradeStatus'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: 'Read the upgrade status: each server''s release, and the oldest release for a rollback'
      tags: [Operator]
  /v1/operator/upgrade/finalize:
    post:
      description: |-
        Finalize an upgrade. Returns 400 if a server is down or not upgraded.

        Permission: `operator:write`.
      operationId: postOperatorUpgradeFinalize
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RaftUpgradeStatus'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Finalize an upgrade
      tags: [Operator]
  /v1/operator/usage:
    get:
      description: |-
        Count the nodes, services and instances of a datacenter.

        Permission: `operator:read`.
      operationId: getOperatorUsage
      parameters:
        - allowEmptyValue: true
          description: Include all datacenters.
          in: query
          name: global
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UsageResponse'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Count the nodes, services and instances of a datacenter
      tags: [Operator]
  /v1/operator/verify:
    get:
      description: |-
        Read the latest replica verification. `Time` is null if the leader has run none since it started.

        Permission: `operator:read`.
      operationId: getOperatorVerify
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/VerifyReport'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the latest replica verification
      tags: [Operator]
    post:
      description: |-
        Compare the servers' states now. Returns 200 with the `Status` `equal`, `different` or `not-compared`.

        Permission: `operator:write`.
      operationId: postOperatorVerify
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/VerifyReport'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Compare the servers' states now
      tags: [Operator]
  /v1/peering/establish:
    post:
      description: |-
        Establish a peering with the `PeeringToken` of another cluster. `Mesh` turns [mesh traffic](../mesh/peering.md#turn-mesh-traffic-on-or-off) on or off for this cluster.

        Permission: `peering:write`.
      operationId: postPeeringEstablish
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PeeringRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Establish a peering with the `PeeringToken` of another cluster
      tags: [Cluster peering]
  /v1/peering/token:
    post:
      description: |-
        Create a token with which another Lictor cluster can [establish a peering](../mesh/peering.md). `Mesh` turns [mesh traffic](../mesh/peering.md#turn-mesh-traffic-on-or-off) on or off for this cluster.

        Permission: `peering:write`.
      operationId: postPeeringToken
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PeeringRequest'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  PeeringToken: {type: string}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a token with which another Lictor cluster can establish a peering
      tags: [Cluster peering]
  /v1/peering/{name}:
    delete:
      description: |-
        Delete a peering and the services imported through it. Deleting a missing peering succeeds.

        Permission: `peering:write`.
      operationId: deletePeeringByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a peering and the services imported through it
      tags: [Cluster peering]
    get:
      description: |-
        Read a peering.

        Permission: `peering:read`.
      operationId: getPeeringByName
      parameters:
        - description: The object's name.
          in: path
          name: name
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Peering'}
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a peering
      tags: [Cluster peering]
  /v1/peerings:
    get:
      description: |-
        List peerings.

        Permission: `peering:read`.
      operationId: getPeerings
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Peering'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List peerings
      tags: [Cluster peering]
  /v1/query:
    get:
      description: |-
        List [prepared queries](../guides/prepared-queries.md).

        Permission: Filtered by `query:read`. Unnamed queries and stored tokens are shown only with `acl:write`.
      operationId: getQuery
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/PreparedQuery'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List prepared queries
      tags: [Prepared queries]
    post:
      description: |-
        Create a prepared query.

        Permission: `query:write` on its name, if it has a name or is a template.
      operationId: postQuery
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PreparedQuery'}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ID: {type: string}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a prepared query
      tags: [Prepared queries]
  /v1/query/{id}:
    delete:
      description: |-
        Delete a prepared query.

        Permission: `query:write` on its name, if it has a name or is a template.
      operationId: deleteQueryById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Delete a prepared query
      tags: [Prepared queries]
    get:
      description: |-
        Read a prepared query. Returns an array with one element.

        Permission: `query:read` on its name, if it has a name or is a template.
      operationId: getQueryById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/PreparedQuery'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a prepared query
      tags: [Prepared queries]
    put:
      description: |-
        Replace a prepared query.

        Permission: `query:write` on its name, if it has a name or is a template.
      operationId: putQueryById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PreparedQuery'}
        required: true
      responses:
        "200": {description: Success.}
        default: {$ref: '#/components/responses/Error'}
      summary: Replace a prepared query
      tags: [Prepared queries]
  /v1/query/{query}/execute:
    get:
      description: |-
        Run a prepared query, with failover if it finds no healthy instance.

        Permission: Filtered by `node:read` and `service:read`, of the query's stored token if it has one.
      operationId: getQueryByQueryExecute
      parameters:
        - description: A prepared query's ID or name, or a name that a template matches.
          in: path
          name: query
          required: true
          schema: {type: string}
        - description: Sort by round-trip time from this node. `_agent` is this agent, and `_ip` is the node with the client's address.
          in: query
          name: near
          schema: {type: string}
        - description: The maximum number of instances.
          in: query
          name: limit
          schema: {format: int64, type: integer}
        - description: Return only instances that accept mesh connections.
          in: query
          name: connect
          schema: {type: boolean}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/QueryResult'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Run a prepared query, with failover if it finds no healthy instance
      tags: [Prepared queries]
  /v1/query/{query}/explain:
    get:
      description: |-
        Show the query that a name resolves to, with its template filled in.

        Permission: `query:read` on its name.
      operationId: getQueryByQueryExplain
      parameters:
        - description: A prepared query's ID or name, or a name that a template matches.
          in: path
          name: query
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/cached'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/QueryExplanation'}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Show the query that a name resolves to, with its template filled in
      tags: [Prepared queries]
  /v1/session/create:
    put:
      description: |-
        Create a session. The body is optional. By default the session is on this agent's node, depends on `serfHealth` and has a `LockDelay` of 15 s.

        Permission: `session:write` on the node.
      operationId: putSessionCreate
      parameters:
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SessionRequest'}
        required: false
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ID: {type: string}
                type: object
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Create a session
      tags: [Sessions]
  /v1/session/destroy/{id}:
    put:
      description: |-
        Destroy a session. Its keys are released or deleted, according to its `Behavior`.

        Permission: `session:write` on the session's node.
      operationId: putSessionDestroyById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: boolean}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Destroy a session
      tags: [Sessions]
  /v1/session/info/{id}:
    get:
      description: |-
        Read a session. The array is empty if it does not exist.

        Permission: Filtered by `session:read` on the node.
      operationId: getSessionInfoById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Session'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: Read a session
      tags: [Sessions]
  /v1/session/list:
    get:
      description: |-
        List all sessions.

        Permission: Filtered by `session:read` on the node.
      operationId: getSessionList
      parameters:
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Session'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List all sessions
      tags: [Sessions]
  /v1/session/node/{node}:
    get:
      description: |-
        List the sessions of a node.

        Permission: Filtered by `session:read` on the node.
      operationId: getSessionNodeByNode
      parameters:
        - description: A node name.
          in: path
          name: node
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/index'}
        - {$ref: '#/components/parameters/wait'}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Session'}
                type: array
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/Index'}
        default: {$ref: '#/components/responses/Error'}
      summary: List the sessions of a node
      tags: [Sessions]
  /v1/session/renew/{id}:
    put:
      description: |-
        Restart a session's TTL. Returns 404 if the session has ended.

        Permission: `session:write` on the session's node.
      operationId: putSessionRenewById
      parameters:
        - description: The object's ID.
          in: path
          name: id
          required: true
          schema: {type: string}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {$ref: '#/components/schemas/Session'}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Restart a session's TTL
      tags: [Sessions]
  /v1/snapshot:
    get:
      description: |-
        Save a snapshot of the servers' state. `X-Consul-Index` is its index.

        Permission: `acl:write`.
      operationId: getSnapshot
      parameters:
        - description: '`lictor` (the default), or `consul` for a snapshot that Consul 1.21 can restore.'
          in: query
          name: format
          schema: {type: string}
        - description: 'With `format=consul`, the version to export for, such as `1.16.4`. Check that `X-Lictor-Snapshot-Consul-Version` is set: Consul ignores the parameter.'
          in: query
          name: consul-version
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/octet-stream:
              schema: {format: binary, type: string}
            application/x-gzip:
              schema: {format: binary, type: string}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Save a snapshot of the servers' state
      tags: [Status and snapshots]
    put:
      description: |-
        Replace the servers' state with a snapshot of Lictor or Consul.

        Permission: `acl:write`.
      operationId: putSnapshot
      parameters:
        - allowEmptyValue: true
          description: Restore only on a leader that still awaits its first snapshot (`await_restore`). Other servers return 409. Excludes `dc`.
          in: query
          name: initial
          schema:
            enum: ["", "true"]
            type: string
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/octet-stream:
            schema: {format: binary, type: string}
        required: true
      responses:
        "200":
          content:
            application/octet-stream:
              schema: {format: binary, type: string}
            application/json:
              schema: {$ref: '#/components/schemas/RaftImported'}
          description: 'Success. Other forms: For a Consul snapshot, row counts by kind and the skipped or changed records.'
        default: {$ref: '#/components/responses/Error'}
      summary: Replace the servers' state with a snapshot of Lictor or Consul
      tags: [Status and snapshots]
  /v1/status/leader:
    get:
      description: |-
        Read the Raft address of the leader, or `""` if none is known.

        Permission: None.
      operationId: getStatusLeader
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema: {type: string}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Read the Raft address of the leader, or `""` if none is known
      tags: [Status and snapshots]
  /v1/status/peers:
    get:
      description: |-
        List the Raft addresses of the servers.

        Permission: None.
      operationId: getStatusPeers
      parameters:
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            application/json:
              schema:
                items: {type: string}
                type: array
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: List the Raft addresses of the servers
      tags: [Status and snapshots]
  /v1/txn:
    put:
      description: |-
        Run KV, node, service, check and session operations atomically. Each array element holds one operation, up to 128. The `Verb` of a KV operation is `set`, `cas`, `lock`, `unlock`, `get`, `get-or-empty`, `get-tree`, `check-index`, `check-session`, `check-not-exists`, `delete`, `delete-tree` or `delete-cas`. Nodes, services and checks have `set`, `cas`, `get`, `delete` and `delete-cas`, and sessions only `delete`. Consistency modes apply to read-only transactions.

        Permission: As for each operation alone, such as `key:write`, `node:write`, `service:write` or `session:write`. A denial is a 409.
      operationId: putTxn
      parameters:
        - description: A change note of up to 256 bytes, which KV history stores.
          in: query
          name: note
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/dc'}
      requestBody:
        content:
          application/json:
            schema:
              items: {$ref: '#/components/schemas/TxnOp'}
              type: array
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - {$ref: '#/components/schemas/TxnResponse'}
                  - {$ref: '#/components/schemas/TxnReadResponse'}
          description: 'Success. Other forms: For a read-only transaction.'
        "409":
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TxnReadResponse'}
            text/plain:
              schema: {type: string}
          description: An operation failed, and none was applied.
        default: {$ref: '#/components/responses/Error'}
      summary: Run KV, node, service, check and session operations atomically
      tags: [Key/value store]
  /v1/watch:
    get:
      description: |-
        [Stream changes](../guides/watch.md) as server-sent events. Give 1 to 64 selectors. An unknown parameter is an error.

        Permission: As for the equivalent reads: `key:read`, `node:read` and `service:read`.
      operationId: getWatch
      parameters:
        - description: Selects a key.
          in: query
          name: key
          schema:
            items: {type: string}
            type: array
        - description: Selects the keys under a prefix.
          in: query
          name: prefix
          schema:
            items: {type: string}
            type: array
        - description: Selects the instances of a service, with their health.
          in: query
          name: service
          schema:
            items: {type: string}
            type: array
        - allowEmptyValue: true
          description: Selects the service names.
          in: query
          name: services
          schema:
            enum: ["", "true"]
            type: string
        - description: Selects a node with its instances.
          in: query
          name: node
          schema:
            items: {type: string}
            type: array
        - allowEmptyValue: true
          description: Selects all nodes.
          in: query
          name: nodes
          schema:
            enum: ["", "true"]
            type: string
        - description: 'Selects the checks in a state: `any`, `passing`, `warning` or `critical`.'
          in: query
          name: checks
          schema:
            items: {type: string}
            type: array
        - description: Selects the checks of a node.
          in: query
          name: node-checks
          schema:
            items: {type: string}
            type: array
        - description: Selects the checks of a service.
          in: query
          name: service-checks
          schema:
            items: {type: string}
            type: array
        - description: Only instances that have this tag.
          in: query
          name: tag
          schema:
            items: {type: string}
            type: array
        - allowEmptyValue: true
          description: Only instances whose checks all pass.
          in: query
          name: passing
          schema:
            enum: ["", "true"]
            type: string
        - description: Resume after this event, like the `Last-Event-ID` header.
          in: query
          name: last-event-id
          schema: {type: string}
        - {$ref: '#/components/parameters/stale'}
        - {$ref: '#/components/parameters/max_stale'}
        - {$ref: '#/components/parameters/consistent'}
        - {$ref: '#/components/parameters/filter'}
        - {$ref: '#/components/parameters/dc'}
      responses:
        "200":
          content:
            text/event-stream:
              schema: {type: string}
          description: Success.
        default: {$ref: '#/components/responses/Error'}
      summary: Stream changes as server-sent events
      tags: [Watch streams]
components:
  headers:
    Index:
      description: 'The value of `index` for the next blocking query: an unsigned 64-bit integer.'
      schema: {type: string}
  parameters:
    cached:
      allowEmptyValue: true
      description: Respond from the agent's cache.
      in: query
      name: cached
      schema:
        enum: ["", "true"]
        type: string
    consistent:
      allowEmptyValue: true
      description: Have the leader confirm its leadership with a quorum first.
      in: query
      name: consistent
      schema:
        enum: ["", "true"]
        type: string
    dc:
      description: The datacenter. The default is the agent's own.
      in: query
      name: dc
      schema: {type: string}
    filter:
      description: Only the results that match this expression.
      in: query
      name: filter
      schema: {type: string}
    index:
      description: Block until the result changes. Pass the X-Consul-Index of the previous response.
      in: query
      name: index
      schema: {format: int64, type: integer}
    max_stale:
      description: Like `stale`, but use the default mode if the server's last contact with it is older than this duration.
      in: query
      name: max_stale
      schema: {type: string}
    stale:
      allowEmptyValue: true
      description: Let any server respond, even without a leader.
      in: query
      name: stale
      schema:
        enum: ["", "true"]
        type: string
    wait:
      description: 'The longest time to block, such as `30s`: 5 minutes by default, at most 10.'
      in: query
      name: wait
      schema: {type: string}
  responses:
    Error:
      content:
        text/plain:
          schema: {type: string}
      description: The request failed. The body, if there is one, is the message.
      headers:
        X-Lictor-Error-Reason:
          description: The cause, for programs.
          schema: {type: string}
  schemas:
    ACLAuthMethod:
      properties:
        Config:
          additionalProperties: true
          type: [object, "null"]
        CreateIndex: {format: int64, type: integer}
        Description: {type: string}
        DisplayName: {type: string}
        MaxTokenTTL:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        TokenLocality: {type: string}
        Type: {type: string}
      type: object
    ACLAuthMethodStub:
      properties:
        CreateIndex: {format: int64, type: integer}
        Description: {type: string}
        DisplayName: {type: string}
        MaxTokenTTL: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        TokenLocality: {type: string}
        Type: {type: string}
      type: object
    ACLBindingRule:
      properties:
        AuthMethod: {type: string}
        BindName: {type: string}
        BindType: {type: string}
        BindVars: {$ref: '#/components/schemas/ACLTemplateVariables'}
        CreateIndex: {format: int64, type: integer}
        Description: {type: string}
        ID: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Selector: {type: string}
      type: object
    ACLExplainRequest:
      properties:
        Access: {type: string}
        AccessorID: {description: '"" means the caller''s token', type: string}
        Name: {type: string}
        Resource: {type: string}
      type: object
    ACLExplanation:
      properties:
        AccessorID: {type: string}
        Allowed: {type: boolean}
        Deciding: {type: string}
        Default: {type: string}
        Needed: {type: string}
        Others:
          items: {$ref: '#/components/schemas/ACLPolicyRule'}
          type: [array, "null"]
        Policy: {type: string}
      type: object
    ACLLink:
      properties:
        ID: {type: string}
        Name: {type: string}
      type: object
    ACLLogin:
      properties:
        AuthMethod: {type: string}
        BearerToken: {type: string}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
      type: object
    ACLNodeIdentity:
      properties:
        Datacenter: {type: string}
        NodeName: {type: string}
      type: object
    ACLOIDCAddress:
      properties:
        AuthURL: {type: string}
      type: object
    ACLOIDCCallback:
      properties:
        AuthMethod: {type: string}
        ClientNonce: {type: string}
        Code: {type: string}
        Iss: {type: string}
        State: {type: string}
      type: object
    ACLOIDCMethodName:
      properties:
        DisplayName: {type: string}
        Name: {type: string}
      type: object
    ACLOIDCStart:
      properties:
        AuthMethod: {type: string}
        ClientNonce:
          description: secret that the client repeats in OIDCCallback
          type: string
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        RedirectURI: {description: must be in AllowedRedirectURIs, type: string}
      type: object
    ACLPolicy:
      properties:
        CreateIndex: {format: int64, type: integer}
        Datacenters:
          description: empty means all datacenters
          items: {type: string}
          type: array
        Description: {type: string}
        Hash:
          format: byte
          type: [string, "null"]
        ID: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Rules: {type: string}
      type: object
    ACLPolicyRule:
      properties:
        Policy: {type: string}
        Rule: {type: string}
      type: object
    ACLPolicyStub:
      properties:
        CreateIndex: {format: int64, type: integer}
        Datacenters:
          items: {type: string}
          type: [array, "null"]
        Description: {type: string}
        Hash:
          format: byte
          type: [string, "null"]
        ID: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
      type: object
    ACLReplication:
      properties:
        Enabled: {type: boolean}
        LastError: {format: date-time, type: string}
        LastErrorMessage: {type: string}
        LastSuccess: {format: date-time, type: string}
        ReplicatedIndex: {format: int64, type: integer}
        ReplicatedRoleIndex: {format: int64, type: integer}
        ReplicatedTokenIndex: {format: int64, type: integer}
        ReplicationType: {type: string}
        Running: {type: boolean}
        SourceDatacenter: {type: string}
      type: object
    ACLRole:
      properties:
        CreateIndex: {format: int64, type: integer}
        Description: {type: string}
        Hash:
          format: byte
          type: [string, "null"]
        ID: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        NodeIdentities:
          items: {$ref: '#/components/schemas/ACLNodeIdentity'}
          type: array
        Policies:
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        Roles:
          description: tokens only
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        ServiceIdentities:
          items: {$ref: '#/components/schemas/ACLServiceIdentity'}
          type: array
        TemplatedPolicies:
          items: {$ref: '#/components/schemas/ACLTemplatedPolicy'}
          type: array
      type: object
    ACLServiceIdentity:
      properties:
        Datacenters:
          items: {type: string}
          type: array
        ServiceName: {type: string}
      type: object
    ACLTemplate:
      properties:
        Description: {type: string}
        Schema: {type: string}
        Template: {type: string}
        TemplateName: {type: string}
      type: object
    ACLTemplateVariables:
      properties:
        name: {type: string}
      type: object
    ACLTemplatedPolicy:
      properties:
        Datacenters:
          items: {type: string}
          type: array
        TemplateID: {type: string}
        TemplateName: {type: string}
        TemplateVariables: {$ref: '#/components/schemas/ACLTemplateVariables'}
      type: object
    ACLToken:
      properties:
        AccessorID: {description: public identifier, type: string}
        AuthMethod: {description: set for tokens created by login, type: string}
        CreateIndex: {format: int64, type: integer}
        CreateTime: {format: date-time, type: string}
        Description: {type: string}
        ExpirationTime: {format: rfc3339, type: string}
        Hash:
          format: byte
          type: [string, "null"]
        Local: {type: boolean}
        ModifyIndex: {format: int64, type: integer}
        NodeIdentities:
          items: {$ref: '#/components/schemas/ACLNodeIdentity'}
          type: array
        Policies:
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        Roles:
          description: tokens only
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        SecretID: {type: string}
        ServiceIdentities:
          items: {$ref: '#/components/schemas/ACLServiceIdentity'}
          type: array
        TemplatedPolicies:
          items: {$ref: '#/components/schemas/ACLTemplatedPolicy'}
          type: array
      type: object
    AgentCheck:
      properties:
        CheckID: {type: string}
        CreateIndex: {format: int64, type: integer}
        Definition: {$ref: '#/components/schemas/AgentCheckDefinition'}
        ExposedPort: {format: int64, type: integer}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Node: {type: string}
        Notes: {type: string}
        Output: {type: string}
        ServiceID: {type: string}
        ServiceName: {type: string}
        ServiceTags:
          items: {type: string}
          type: [array, "null"]
        Status: {type: string}
        Type: {type: string}
      type: object
    AgentCheckDefinition:
      properties:
        Body: {type: string}
        DeregisterCriticalServiceAfter:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        GRPC: {type: string}
        GRPCUseTLS: {type: boolean}
        HTTP: {type: string}
        Header:
          additionalProperties:
            items: {type: string}
            type: [array, "null"]
          type: [object, "null"]
        Interval:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Method: {type: string}
        OSService: {type: string}
        TCP: {type: string}
        TCPUseTLS: {type: boolean}
        TLSServerName: {type: string}
        TLSSkipVerify: {type: boolean}
        Timeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        UDP: {type: string}
      type: object
    AgentSelf:
      properties:
        Config: {$ref: '#/components/schemas/SelfConfig'}
        Coord: {$ref: '#/components/schemas/GossipCoordinate'}
        DebugConfig:
          additionalProperties: true
          type: [object, "null"]
        Member: {$ref: '#/components/schemas/Member'}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        Stats:
          additionalProperties:
            additionalProperties: {type: string}
            type: [object, "null"]
          type: [object, "null"]
        xDS:
          additionalProperties: true
          type: [object, "null"]
      type: object
    AgentService:
      properties:
        Address: {type: string}
        Connect: {$ref: '#/components/schemas/AgentServiceConnect'}
        ContentHash: {type: string}
        CreateIndex: {format: int64, type: integer}
        Datacenter: {type: string}
        EnableTagOverride: {type: boolean}
        ID: {type: string}
        Kind: {type: string}
        Locality: {$ref: '#/components/schemas/Locality'}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        ModifyIndex: {format: int64, type: integer}
        PeerName: {type: string}
        Port: {format: int64, type: integer}
        Ports:
          items: {$ref: '#/components/schemas/ServicePort'}
          type: array
        Proxy: {$ref: '#/components/schemas/AgentServiceConnectProxyConfig'}
        Service: {type: string}
        SocketPath: {type: string}
        TaggedAddresses:
          additionalProperties: {$ref: '#/components/schemas/ServiceAddress'}
          type: object
        Tags:
          items: {type: string}
          type: [array, "null"]
        Weights: {$ref: '#/components/schemas/AgentWeights'}
      type: object
    AgentServiceConnect:
      properties:
        Native: {type: boolean}
        SidecarService:
          description: always null
          properties: {}
          type: object
      type: object
    AgentServiceConnectProxyConfig:
      properties:
        AccessLogs:
          $ref: '#/components/schemas/CatalogAccessLogs'
          description: only with ?access-logs
        Config: {additionalProperties: true, type: object}
        DestinationServiceID: {type: string}
        DestinationServiceName: {type: string}
        EnvoyExtensions:
          description: only with ?envoy-extensions
          items: {$ref: '#/components/schemas/CatalogEnvoyExtension'}
          type: array
        Expose: {$ref: '#/components/schemas/ExposeConfig'}
        LocalServiceAddress: {type: string}
        LocalServicePort: {format: int64, type: integer}
        LocalServiceSocketPath: {type: string}
        MeshGateway: {$ref: '#/components/schemas/MeshGatewayConfig'}
        Mode: {type: string}
        TransparentProxy: {$ref: '#/components/schemas/TransparentProxyConfig'}
        Upstreams:
          items: {$ref: '#/components/schemas/Upstream'}
          type: array
      type: object
    AgentWeights:
      properties:
        Passing: {format: int64, type: integer}
        Warning: {format: int64, type: integer}
      type: object
    ApiGatewayEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [api-gateway]
          type: string
        Listeners:
          items: {$ref: '#/components/schemas/ConfigAPIListener'}
          type: [array, "null"]
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Status: {$ref: '#/components/schemas/ConfigStatus'}
      required: [Kind]
      type: object
    AtRestReport:
      properties:
        Done: {description: all data uses the active key, type: boolean}
        File: {description: 'key file path, or ""', type: string}
        Restart:
          description: raft.db may hold deleted data until the next start compacts it
          type: boolean
        Under:
          description: keys in use, and plaintext as ""
          items: {$ref: '#/components/schemas/AtRestUse'}
          type: [array, "null"]
        Unused:
          description: keys that can be removed from the file
          items: {type: string}
          type: [array, "null"]
        Writes: {description: ID of the active key; "" is plaintext, type: string}
      type: object
    AtRestUse:
      properties:
        Entries: {description: Raft log entries, format: int64, type: integer}
        Files:
          description: registrations, tokens, the auto_config response and Raft states that a resync has set aside
          format: int64
          type: integer
        Key: {type: string}
        Snapshots: {description: Raft snapshots, format: int64, type: integer}
      type: object
    Authorization:
      properties:
        Access: {type: string}
        Resource: {type: string}
        Segment: {type: string}
      type: object
    AutopilotConfig:
      properties:
        CleanupDeadServers:
          description: remove failed servers once they have been replaced
          type: boolean
        CreateIndex: {format: int64, type: integer}
        DisableUpgradeMigration: {type: boolean}
        LastContactThreshold:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          description: maximum time without leader contact for a healthy server
          format: go-duration
        MaxTrailingLogs:
          description: log entries that a healthy server may be behind the leader
          format: int64
          type: integer
        MinQuorum:
          description: minimum number of voters after dead server cleanup
          format: int64
          type: integer
        ModifyIndex: {format: int64, type: integer}
        RedundancyZoneTag: {description: key of node metadata, type: string}
        ServerStabilizationTime:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          description: how long a server must be healthy before it may vote
          format: go-duration
        UpgradeVersionTag: {description: key of node metadata, type: string}
      type: object
    AutopilotDifference:
      properties:
        Setting: {type: string}
        Values:
          additionalProperties: {type: string}
          description: by node name
          type: [object, "null"]
      type: object
    AutopilotServer:
      properties:
        Address: {type: string}
        Degraded:
          description: '"network" if the server is slow or unreachable, "disk" if its disk is slow or failing'
          type: string
        Healthy: {type: boolean}
        ID: {type: string}
        LastContact:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        LastIndex: {format: int64, type: integer}
        LastTerm: {format: int64, type: integer}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        Name: {type: string}
        NodeStatus: {type: string}
        NodeType: {type: string}
        ReadReplica: {type: boolean}
        RedundancyZone: {type: string}
        StableSince: {format: date-time, type: string}
        Status: {type: string}
        UpgradeVersion: {type: string}
        Version: {type: string}
      type: object
    AutopilotState:
      properties:
        DifferingSettings:
          items: {$ref: '#/components/schemas/AutopilotDifference'}
          type: array
        FailureTolerance: {format: int64, type: integer}
        Healthy: {type: boolean}
        Leader: {type: string}
        OptimisticFailureTolerance: {format: int64, type: integer}
        ReadReplicas:
          items: {type: string}
          type: array
        RedundancyZones:
          additionalProperties: {$ref: '#/components/schemas/AutopilotZone'}
          type: object
        Servers:
          additionalProperties: {$ref: '#/components/schemas/AutopilotServer'}
          type: [object, "null"]
        SettingsUnknown:
          description: names of the servers that did not report their settings
          items: {type: string}
          type: array
        SigningErrors:
          additionalProperties: {type: string}
          description: why servers cannot sign mesh certificates, by node name
          type: object
        Upgrade: {$ref: '#/components/schemas/AutopilotUpgrade'}
        Voters:
          items: {type: string}
          type: [array, "null"]
      type: object
    AutopilotUpgrade:
      properties:
        OtherVersionNonVoters:
          items: {type: string}
          type: array
        OtherVersionReadReplicas:
          items: {type: string}
          type: array
        OtherVersionVoters:
          items: {type: string}
          type: array
        RedundancyZones:
          additionalProperties: {$ref: '#/components/schemas/AutopilotUpgradeVersions'}
          type: object
        Status: {type: string}
        TargetVersion: {type: string}
        TargetVersionNonVoters:
          items: {type: string}
          type: array
        TargetVersionReadReplicas:
          items: {type: string}
          type: array
        TargetVersionVoters:
          items: {type: string}
          type: array
      type: object
    AutopilotUpgradeVersions:
      properties:
        OtherVersionNonVoters:
          items: {type: string}
          type: array
        OtherVersionVoters:
          items: {type: string}
          type: array
        TargetVersionNonVoters:
          items: {type: string}
          type: array
        TargetVersionVoters:
          items: {type: string}
          type: array
      type: object
    AutopilotZone:
      properties:
        FailureTolerance: {description: healthy servers minus one, format: int64, type: integer}
        Servers:
          description: IDs, in order
          items: {type: string}
          type: [array, "null"]
        Voters:
          items: {type: string}
          type: [array, "null"]
      type: object
    BootstrapToken:
      properties:
        AccessorID: {description: public identifier, type: string}
        AuthMethod: {description: set for tokens created by login, type: string}
        CreateIndex: {format: int64, type: integer}
        CreateTime: {format: date-time, type: string}
        Description: {type: string}
        ExpirationTime: {format: rfc3339, type: string}
        Hash:
          format: byte
          type: [string, "null"]
        ID: {description: the same as SecretID, type: string}
        Local: {type: boolean}
        ModifyIndex: {format: int64, type: integer}
        NodeIdentities:
          items: {$ref: '#/components/schemas/ACLNodeIdentity'}
          type: array
        Policies:
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        Roles:
          description: tokens only
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        SecretID: {type: string}
        ServiceIdentities:
          items: {$ref: '#/components/schemas/ACLServiceIdentity'}
          type: array
        TemplatedPolicies:
          items: {$ref: '#/components/schemas/ACLTemplatedPolicy'}
          type: array
      type: object
    BoundApiGatewayEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [bound-api-gateway]
          type: string
        Listeners:
          items: {$ref: '#/components/schemas/ConfigBoundListener'}
          type: [array, "null"]
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Services: {additionalProperties: true, type: object}
      required: [Kind]
      type: object
    CACandidate:
      properties:
        Authority:
          format: byte
          type: [string, "null"]
        Root:
          format: byte
          type: [string, "null"]
        Settings:
          format: byte
          type: [string, "null"]
      type: object
    CALeaf:
      properties:
        CertPEM:
          description: followed by intermediates and cross-signed roots
          type: string
        CreateIndex: {format: int64, type: integer}
        ModifyIndex:
          description: higher than that of every earlier certificate
          format: int64
          type: integer
        PrivateKeyPEM: {type: string}
        SerialNumber: {description: in hex with colons, type: string}
        Service: {type: string}
        ServiceURI: {type: string}
        ValidAfter: {format: date-time, type: string}
        ValidBefore: {format: date-time, type: string}
      type: object
    CARoot:
      properties:
        Active: {description: new certificates chain to this root, type: boolean}
        CreateIndex: {format: int64, type: integer}
        ExternalTrustDomain: {description: the cluster ID, type: string}
        ID:
          description: the certificate's SHA-1, in hex with colons
          type: string
        IntermediateCerts:
          description: PEM
          items: {type: string}
          type: [array, "null"]
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        NotAfter: {format: date-time, type: string}
        NotBefore: {format: date-time, type: string}
        PrivateKeyBits: {format: int64, type: integer}
        PrivateKeyType: {description: '"ec" or "rsa"', type: string}
        RootCert: {description: PEM, type: string}
        SerialNumber: {format: double, type: number}
        SigningKeyID:
          description: SHA-256 of the key that signs leaves, in hex with colons
          type: string
      type: object
    CARootRemoval:
      properties:
        Warnings:
          description: ways in which certificates under the root may still be accepted
          items: {type: string}
          type: [array, "null"]
      type: object
    CARootStatus:
      properties:
        Active: {type: boolean}
        ID: {type: string}
        NotAfter: {format: date-time, type: string}
        Reason: {description: why it is not removable, type: string}
        Removable:
          description: all certificates under the root have expired
          type: boolean
        RemovableAfter:
          description: null for the active root, and for one that only the primary datacenter can remove
          format: date-time
          type: [string, "null"]
      type: object
    CARootStatuses:
      properties:
        Roots:
          items: {$ref: '#/components/schemas/CARootStatus'}
          type: [array, "null"]
      type: object
    CARoots:
      properties:
        ActiveRootID: {type: string}
        Roots:
          items: {$ref: '#/components/schemas/CARoot'}
          type: [array, "null"]
        TrustDomain: {type: string}
      type: object
    CatalogAccessLogs:
      properties:
        DisableListenerLogs: {type: boolean}
        Enabled: {type: boolean}
        JSONFormat: {type: string}
        Path: {type: string}
        TextFormat: {type: string}
        Type: {type: string}
      type: object
    CatalogCheck:
      properties:
        CheckID: {type: string}
        CreateIndex: {format: int64, type: integer}
        Definition: {$ref: '#/components/schemas/CatalogCheckTarget'}
        ExposedPort: {format: int64, type: integer}
        Interval: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Node: {type: string}
        Notes: {type: string}
        Output: {type: string}
        PeerName: {type: string}
        ServiceID: {type: string}
        ServiceName: {type: string}
        ServiceTags:
          items: {type: string}
          type: [array, "null"]
        Status: {type: string}
        Timeout: {type: string}
        Type: {type: string}
      type: object
    CatalogCheckDefinition:
      properties:
        AliasNode: {type: string}
        AliasService: {type: string}
        Body: {type: string}
        CheckID: {description: 'legacy alias of ID, accepted over HTTP', type: string}
        DeregisterCriticalServiceAfter:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        DisableRedirects: {type: boolean}
        DockerContainerID: {type: string}
        FailuresBeforeCritical: {format: int64, type: integer}
        FailuresBeforeWarning: {format: int64, type: integer}
        GRPC: {type: string}
        GRPCUseTLS: {type: boolean}
        H2PING: {type: string}
        H2PingUseTLS: {description: null means true, type: boolean}
        HTTP: {type: string}
        Header:
          additionalProperties:
            items: {type: string}
            type: [array, "null"]
          type: object
        ID: {type: string}
        Interval:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Method: {type: string}
        Name: {type: string}
        Notes: {type: string}
        OSService: {type: string}
        OutputMaxSize: {format: int64, type: integer}
        ScriptArgs:
          description: over HTTP also "Args"
          items: {type: string}
          type: array
        ServiceID: {type: string}
        Shell: {type: string}
        Status:
          description: 'initial status: passing, warning or critical'
          type: string
        SuccessBeforePassing: {format: int64, type: integer}
        TCP: {type: string}
        TCPUseTLS: {type: boolean}
        TLSServerName: {type: string}
        TLSSkipVerify: {type: boolean}
        TTL:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Timeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Token: {type: string}
        UDP: {type: string}
      type: object
    CatalogCheckTarget:
      properties:
        AliasNode: {type: string}
        AliasService: {type: string}
        Body: {type: string}
        DeregisterCriticalServiceAfter:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        DisableRedirects: {type: boolean}
        DockerContainerID: {type: string}
        FailuresBeforeCritical: {format: int64, type: integer}
        FailuresBeforeWarning: {format: int64, type: integer}
        GRPC: {type: string}
        GRPCUseTLS: {type: boolean}
        H2PING: {type: string}
        H2PingUseTLS: {type: boolean}
        HTTP: {type: string}
        Header:
          additionalProperties:
            items: {type: string}
            type: [array, "null"]
          type: object
        Interval:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Method: {type: string}
        OSService: {type: string}
        ScriptArgs:
          items: {type: string}
          type: array
        SessionName: {type: string}
        Shell: {type: string}
        SuccessBeforePassing: {format: int64, type: integer}
        TCP: {type: string}
        TCPUseTLS: {type: boolean}
        TLSServerName: {type: string}
        TLSSkipVerify: {type: boolean}
        TTL:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Timeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        UDP: {type: string}
      type: object
    CatalogConnect:
      properties:
        Native: {type: boolean}
        PeerMeta:
          $ref: '#/components/schemas/CatalogPeerMeta'
          description: only in the connect rows of an imported service
        SidecarService: {$ref: '#/components/schemas/CatalogServiceDefinition'}
      type: object
    CatalogConnectDefinition:
      properties:
        Native: {type: boolean}
        SidecarService: {$ref: '#/components/schemas/CatalogServiceDefinition'}
      type: object
    CatalogDeregister:
      properties:
        Address: {description: accepted but ignored, type: string}
        CheckID: {type: string}
        Datacenter: {type: string}
        Node: {type: string}
        PeerName: {type: string}
        ServiceID: {type: string}
      type: object
    CatalogEntry:
      properties:
        Checks:
          items: {$ref: '#/components/schemas/CatalogCheck'}
          type: [array, "null"]
        Node:
          anyOf:
            - {$ref: '#/components/schemas/CatalogNode'}
            - {type: "null"}
        Service:
          anyOf:
            - {$ref: '#/components/schemas/CatalogInstance'}
            - {type: "null"}
      type: object
    CatalogEnvoyExtension:
      properties:
        Arguments:
          additionalProperties: true
          type: [object, "null"]
        ConsulVersion: {type: string}
        EnvoyVersion: {type: string}
        Name: {type: string}
        Required: {type: boolean}
      type: object
    CatalogExpose:
      properties:
        Checks: {type: boolean}
        Paths:
          items: {$ref: '#/components/schemas/CatalogExposePath'}
          type: array
        Port: {format: int64, type: integer}
      type: object
    CatalogExposePath:
      properties:
        ListenerPort: {format: int64, type: integer}
        LocalPathPort: {format: int64, type: integer}
        Path: {type: string}
        Protocol: {type: string}
      type: object
    CatalogGatewayService:
      properties:
        AutoHostRewrite: {type: boolean}
        CAFile: {type: string}
        CertFile: {type: string}
        CreateIndex: {format: int64, type: integer}
        FromWildcard: {type: boolean}
        Gateway:
          properties:
            Name: {type: string}
          type: object
        GatewayKind: {type: string}
        Hosts:
          items: {type: string}
          type: array
        KeyFile: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Port: {format: int64, type: integer}
        Protocol: {type: string}
        SNI: {type: string}
        Service:
          properties:
            Name: {type: string}
          type: object
        ServiceKind:
          description: 'terminating gateways: "service", "destination" or ""'
          type: string
      type: object
    CatalogInstance:
      properties:
        Address: {type: string}
        Connect: {$ref: '#/components/schemas/CatalogConnect'}
        CreateIndex: {format: int64, type: integer}
        EnableTagOverride: {type: boolean}
        ID: {type: string}
        Kind: {type: string}
        Locality: {$ref: '#/components/schemas/CatalogLocality'}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        ModifyIndex: {format: int64, type: integer}
        PeerName: {type: string}
        Port: {format: int64, type: integer}
        Ports:
          items: {$ref: '#/components/schemas/CatalogNamedPort'}
          type: array
        Proxy: {$ref: '#/components/schemas/CatalogProxy'}
        Service: {type: string}
        SocketPath: {type: string}
        TaggedAddresses:
          additionalProperties: {$ref: '#/components/schemas/CatalogServiceAddress'}
          type: object
        Tags:
          items: {type: string}
          type: [array, "null"]
        Weights:
          anyOf:
            - {$ref: '#/components/schemas/CatalogWeights'}
            - {type: "null"}
      type: object
    CatalogLocality:
      properties:
        Region: {type: string}
        Zone: {type: string}
      type: object
    CatalogMeshGateway:
      properties:
        Mode: {type: string}
      type: object
    CatalogNamedPort:
      properties:
        Default: {type: boolean}
        Name: {type: string}
        Port: {format: int64, type: integer}
      type: object
    CatalogNode:
      properties:
        Address: {type: string}
        CreateIndex: {format: int64, type: integer}
        Datacenter: {type: string}
        ID: {type: string}
        Locality: {$ref: '#/components/schemas/CatalogLocality'}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        ModifyIndex: {format: int64, type: integer}
        Node: {type: string}
        PeerName: {type: string}
        TaggedAddresses:
          additionalProperties: {type: string}
          type: [object, "null"]
      type: object
    CatalogNodeServiceList:
      properties:
        Node:
          anyOf:
            - {$ref: '#/components/schemas/CatalogNode'}
            - {type: "null"}
        Services:
          items: {$ref: '#/components/schemas/CatalogInstance'}
          type: [array, "null"]
      type: object
    CatalogNodeServices:
      properties:
        Node:
          anyOf:
            - {$ref: '#/components/schemas/CatalogNode'}
            - {type: "null"}
        Services:
          additionalProperties: {$ref: '#/components/schemas/CatalogInstance'}
          type: [object, "null"]
      type: object
    CatalogPeerMeta:
      properties:
        Protocol: {type: string}
        SNI:
          items: {type: string}
          type: array
        SpiffeID:
          items: {type: string}
          type: array
      type: object
    CatalogProxy:
      properties:
        AccessLogs: {$ref: '#/components/schemas/CatalogAccessLogs'}
        Config: {additionalProperties: true, type: object}
        DestinationServiceID: {type: string}
        DestinationServiceName: {type: string}
        EnvoyExtensions:
          items: {$ref: '#/components/schemas/CatalogEnvoyExtension'}
          type: array
        Expose: {$ref: '#/components/schemas/CatalogExpose'}
        LocalServiceAddress: {type: string}
        LocalServicePort: {format: int64, type: integer}
        LocalServiceSocketPath: {type: string}
        MeshGateway: {$ref: '#/components/schemas/CatalogMeshGateway'}
        Mode: {type: string}
        MutualTLSMode: {type: string}
        TransparentProxy: {$ref: '#/components/schemas/CatalogTransparentProxy'}
        Upstreams:
          items: {$ref: '#/components/schemas/CatalogUpstream'}
          type: array
      type: object
    CatalogRegister:
      properties:
        Address: {type: string}
        Check:
          anyOf:
            - {$ref: '#/components/schemas/CatalogCheck'}
            - {type: "null"}
        Checks:
          items: {$ref: '#/components/schemas/CatalogCheck'}
          type: [array, "null"]
        Datacenter: {type: string}
        ID: {type: string}
        Locality:
          anyOf:
            - {$ref: '#/components/schemas/CatalogLocality'}
            - {type: "null"}
        Node: {type: string}
        NodeMeta:
          additionalProperties: {type: string}
          type: [object, "null"]
        PeerName: {type: string}
        Service:
          anyOf:
            - {$ref: '#/components/schemas/CatalogInstance'}
            - {type: "null"}
        SkipNodeUpdate: {type: boolean}
        TaggedAddresses:
          additionalProperties: {type: string}
          type: [object, "null"]
      type: object
    CatalogServiceAddress:
      properties:
        Address: {type: string}
        Port: {format: int64, type: integer}
      type: object
    CatalogServiceDefinition:
      properties:
        Address: {type: string}
        Check: {$ref: '#/components/schemas/CatalogCheckDefinition'}
        Checks:
          items: {$ref: '#/components/schemas/CatalogCheckDefinition'}
          type: array
        Connect: {$ref: '#/components/schemas/CatalogConnectDefinition'}
        EnableTagOverride: {type: boolean}
        ID: {description: 'default: Name', type: string}
        Kind: {type: string}
        Locality: {$ref: '#/components/schemas/CatalogLocality'}
        Meta:
          additionalProperties: {type: string}
          type: object
        Name: {type: string}
        Port: {format: int64, type: integer}
        Ports:
          items: {$ref: '#/components/schemas/CatalogNamedPort'}
          type: array
        Proxy: {$ref: '#/components/schemas/CatalogProxy'}
        SocketPath: {type: string}
        TaggedAddresses:
          additionalProperties: {$ref: '#/components/schemas/CatalogServiceAddress'}
          type: object
        Tags:
          items: {type: string}
          type: array
        Token: {type: string}
        Weights: {$ref: '#/components/schemas/CatalogWeights'}
      type: object
    CatalogServiceNode:
      properties:
        Address: {type: string}
        CreateIndex: {format: int64, type: integer}
        Datacenter: {type: string}
        ID: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Node: {type: string}
        NodeMeta:
          additionalProperties: {type: string}
          type: [object, "null"]
        PeerName: {type: string}
        ServiceAddress: {type: string}
        ServiceConnect: {$ref: '#/components/schemas/CatalogConnect'}
        ServiceEnableTagOverride: {type: boolean}
        ServiceID: {type: string}
        ServiceKind: {type: string}
        ServiceLocality:
          anyOf:
            - {$ref: '#/components/schemas/CatalogLocality'}
            - {type: "null"}
        ServiceMeta:
          additionalProperties: {type: string}
          type: [object, "null"]
        ServiceName: {type: string}
        ServicePort: {format: int64, type: integer}
        ServicePorts:
          items: {$ref: '#/components/schemas/CatalogNamedPort'}
          type: array
        ServiceProxy: {$ref: '#/components/schemas/CatalogProxy'}
        ServiceSocketPath: {type: string}
        ServiceTaggedAddresses:
          additionalProperties: {$ref: '#/components/schemas/CatalogServiceAddress'}
          type: object
        ServiceTags:
          items: {type: string}
          type: [array, "null"]
        ServiceWeights: {$ref: '#/components/schemas/CatalogWeights'}
        TaggedAddresses:
          additionalProperties: {type: string}
          type: [object, "null"]
      type: object
    CatalogTransparentProxy:
      properties:
        DialedDirectly: {type: boolean}
        OutboundListenerPort: {format: int64, type: integer}
      type: object
    CatalogUpstream:
      properties:
        CentrallyConfigured: {type: boolean}
        Config: {additionalProperties: true, type: object}
        Datacenter: {type: string}
        DestinationName: {type: string}
        DestinationNamespace: {type: string}
        DestinationPartition: {type: string}
        DestinationPeer: {type: string}
        DestinationType: {type: string}
        LocalBindAddress: {type: string}
        LocalBindPort: {format: int64, type: integer}
        LocalBindSocketMode: {type: string}
        LocalBindSocketPath: {type: string}
        MeshGateway: {$ref: '#/components/schemas/CatalogMeshGateway'}
      type: object
    CatalogUsage:
      properties:
        BillableServiceInstances: {format: int64, type: integer}
        ConnectServiceInstances:
          additionalProperties: {format: int64, type: integer}
          description: by kind
          type: [object, "null"]
        Nodes: {format: int64, type: integer}
        ServiceInstances: {format: int64, type: integer}
        Services: {format: int64, type: integer}
      type: object
    CatalogWeights:
      properties:
        Passing: {format: int64, type: integer}
        Warning: {format: int64, type: integer}
      type: object
    ClusterHealth:
      properties:
        FailureTolerance: {format: int64, type: integer}
        Healthy: {type: boolean}
        Servers:
          items: {$ref: '#/components/schemas/ServerHealth'}
          type: [array, "null"]
      type: object
    ConfigAPIListener:
      properties:
        Default: {$ref: '#/components/schemas/ConfigAPIPolicy'}
        Hostname: {type: string}
        MaxRequestHeadersKB: {format: int64, type: integer}
        Name: {type: string}
        Override: {$ref: '#/components/schemas/ConfigAPIPolicy'}
        Port: {format: int64, type: integer}
        Protocol: {type: string}
        TLS: {$ref: '#/components/schemas/ConfigAPITLS'}
      type: object
    ConfigAPIPolicy:
      properties:
        JWT: {$ref: '#/components/schemas/ConfigJWTRequirement'}
      type: object
    ConfigAPITLS:
      properties:
        Certificates:
          items: {$ref: '#/components/schemas/ConfigReference'}
          type: [array, "null"]
        CipherSuites:
          items: {type: string}
          type: [array, "null"]
        MaxVersion: {type: string}
        MinVersion: {type: string}
      type: object
    ConfigAccessLogs:
      properties:
        DisableListenerLogs: {type: boolean}
        Enabled: {type: boolean}
        JSONFormat: {type: string}
        Path: {type: string}
        TextFormat: {type: string}
        Type: {type: string}
      type: object
    ConfigBackOff:
      properties:
        BaseInterval:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        MaxInterval:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
      type: object
    ConfigBoundListener:
      properties:
        Certificates:
          items: {$ref: '#/components/schemas/ConfigReference'}
          type: [array, "null"]
        Name: {type: string}
        Routes:
          items: {$ref: '#/components/schemas/ConfigReference'}
          type: [array, "null"]
      type: object
    ConfigClaim:
      properties:
        Path:
          items: {type: string}
          type: array
        Value: {type: string}
      type: object
    ConfigCondition:
      properties:
        LastTransitionTime:
          format: date-time
          type: [string, "null"]
        Message: {type: string}
        Reason: {type: string}
        Resource:
          anyOf:
            - {$ref: '#/components/schemas/ConfigReference'}
            - {type: "null"}
        Status: {type: string}
        Type: {type: string}
      type: object
    ConfigConsumer:
      properties:
        Peer: {type: string}
        SamenessGroup: {type: string}
      type: object
    ConfigConsumers:
      properties:
        Peers:
          items: {type: string}
          type: array
      type: object
    ConfigCookieConfig:
      properties:
        Path: {type: string}
        Session: {type: boolean}
        TTL:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
      type: object
    ConfigDestination:
      properties:
        Addresses:
          items: {type: string}
          type: array
        Port: {format: int64, type: integer}
      type: object
    ConfigEntry:
      anyOf:
        - {$ref: '#/components/schemas/ApiGatewayEntry'}
        - {$ref: '#/components/schemas/BoundApiGatewayEntry'}
        - {$ref: '#/components/schemas/ExportedServicesEntry'}
        - {$ref: '#/components/schemas/FileSystemCertificateEntry'}
        - {$ref: '#/components/schemas/HttpRouteEntry'}
        - {$ref: '#/components/schemas/IngressGatewayEntry'}
        - {$ref: '#/components/schemas/InlineCertificateEntry'}
        - {$ref: '#/components/schemas/JwtProviderEntry'}
        - {$ref: '#/components/schemas/MeshEntry'}
        - {$ref: '#/components/schemas/ProxyDefaultsEntry'}
        - {$ref: '#/components/schemas/SamenessGroupEntry'}
        - {$ref: '#/components/schemas/ServiceDefaultsEntry'}
        - {$ref: '#/components/schemas/ServiceIntentionsEntry'}
        - {$ref: '#/components/schemas/ServiceResolverEntry'}
        - {$ref: '#/components/schemas/ServiceRouterEntry'}
        - {$ref: '#/components/schemas/ServiceSplitterEntry'}
        - {$ref: '#/components/schemas/TcpRouteEntry'}
        - {$ref: '#/components/schemas/TerminatingGatewayEntry'}
      discriminator:
        mapping:
          api-gateway: '#/components/schemas/ApiGatewayEntry'
          bound-api-gateway: '#/components/schemas/BoundApiGatewayEntry'
          exported-services: '#/components/schemas/ExportedServicesEntry'
          file-system-certificate: '#/components/schemas/FileSystemCertificateEntry'
          http-route: '#/components/schemas/HttpRouteEntry'
          ingress-gateway: '#/components/schemas/IngressGatewayEntry'
          inline-certificate: '#/components/schemas/InlineCertificateEntry'
          jwt-provider: '#/components/schemas/JwtProviderEntry'
          mesh: '#/components/schemas/MeshEntry'
          proxy-defaults: '#/components/schemas/ProxyDefaultsEntry'
          sameness-group: '#/components/schemas/SamenessGroupEntry'
          service-defaults: '#/components/schemas/ServiceDefaultsEntry'
          service-intentions: '#/components/schemas/ServiceIntentionsEntry'
          service-resolver: '#/components/schemas/ServiceResolverEntry'
          service-router: '#/components/schemas/ServiceRouterEntry'
          service-splitter: '#/components/schemas/ServiceSplitterEntry'
          tcp-route: '#/components/schemas/TcpRouteEntry'
          terminating-gateway: '#/components/schemas/TerminatingGatewayEntry'
        propertyName: Kind
    ConfigExport:
      properties:
        Consumers: {$ref: '#/components/schemas/ConfigConsumers'}
        Service: {type: string}
      type: object
    ConfigExportedService:
      properties:
        Consumers:
          items: {$ref: '#/components/schemas/ConfigConsumer'}
          type: array
        Name: {type: string}
      type: object
    ConfigExpose:
      properties:
        Checks: {type: boolean}
        Paths:
          items: {$ref: '#/components/schemas/ConfigExposePath'}
          type: array
      type: object
    ConfigExposePath:
      properties:
        ListenerPort: {format: int64, type: integer}
        LocalPathPort: {format: int64, type: integer}
        ParsedFromCheck: {type: boolean}
        Path: {type: string}
        Protocol: {type: string}
      type: object
    ConfigExtension:
      properties:
        Arguments:
          additionalProperties: true
          type: [object, "null"]
        ConsulVersion: {type: string}
        EnvoyVersion: {type: string}
        Name: {type: string}
        Required: {type: boolean}
      type: object
    ConfigFailover:
      properties:
        Datacenters:
          items: {type: string}
          type: array
        Namespace: {description: ignored, type: string}
        Policy: {$ref: '#/components/schemas/ConfigFailoverPolicy'}
        SamenessGroup: {type: string}
        Service: {type: string}
        ServiceSubset: {type: string}
        Targets:
          items: {$ref: '#/components/schemas/ConfigFailoverTarget'}
          type: array
      type: object
    ConfigFailoverPolicy:
      properties:
        Mode: {type: string}
        Regions:
          items: {type: string}
          type: array
      type: object
    ConfigFailoverTarget:
      properties:
        Datacenter: {type: string}
        Namespace: {description: 'ignored, like Partition', type: string}
        Partition: {type: string}
        Peer: {type: string}
        Service: {type: string}
        ServiceSubset: {type: string}
      type: object
    ConfigGatewayTLS:
      properties:
        CipherSuites:
          items: {type: string}
          type: array
        Enabled: {type: boolean}
        SDS: {$ref: '#/components/schemas/ConfigSDS'}
        TLSMaxVersion: {type: string}
        TLSMinVersion: {type: string}
      type: object
    ConfigHTTPFilters:
      properties:
        Headers:
          items: {$ref: '#/components/schemas/ConfigHeaderFilter'}
          type: [array, "null"]
        JWT: {$ref: '#/components/schemas/ConfigJWTRequirement'}
        RetryFilter: {$ref: '#/components/schemas/ConfigRetryFilter'}
        TimeoutFilter: {$ref: '#/components/schemas/ConfigTimeoutFilter'}
        URLRewrite: {$ref: '#/components/schemas/ConfigURLRewrite'}
      type: object
    ConfigHTTPIncoming:
      properties:
        RequestNormalization: {$ref: '#/components/schemas/ConfigNormalization'}
      type: object
    ConfigHTTPMatch:
      properties:
        CaseInsensitive: {type: boolean}
        Header:
          items: {$ref: '#/components/schemas/ConfigHeaderMatch'}
          type: array
        Methods:
          items: {type: string}
          type: array
        PathExact: {type: string}
        PathPrefix: {type: string}
        PathRegex: {type: string}
        QueryParam:
          items: {$ref: '#/components/schemas/ConfigParamMatch'}
          type: array
      type: object
    ConfigHTTPPermission:
      properties:
        Header:
          items: {$ref: '#/components/schemas/ConfigHeaderPermission'}
          type: array
        Methods:
          items: {type: string}
          type: array
        PathExact: {type: string}
        PathPrefix: {type: string}
        PathRegex: {type: string}
      type: object
    ConfigHTTPRule:
      properties:
        Filters: {$ref: '#/components/schemas/ConfigHTTPFilters'}
        Matches:
          items: {$ref: '#/components/schemas/ConfigRuleMatch'}
          type: [array, "null"]
        ResponseFilters: {$ref: '#/components/schemas/ConfigResponseFilters'}
        Services:
          items: {$ref: '#/components/schemas/ConfigHTTPService'}
          type: [array, "null"]
      type: object
    ConfigHTTPService:
      properties:
        Filters: {$ref: '#/components/schemas/ConfigHTTPFilters'}
        Name: {type: string}
        ResponseFilters: {$ref: '#/components/schemas/ConfigResponseFilters'}
        Weight: {format: int64, type: integer}
      type: object
    ConfigHashPolicy:
      properties:
        CookieConfig: {$ref: '#/components/schemas/ConfigCookieConfig'}
        Field: {type: string}
        FieldValue: {type: string}
        SourceIP: {type: boolean}
        Terminal: {type: boolean}
      type: object
    ConfigHeaderChanges:
      properties:
        Add:
          additionalProperties: {type: string}
          type: object
        Remove:
          items: {type: string}
          type: array
        Set:
          additionalProperties: {type: string}
          type: object
      type: object
    ConfigHeaderFilter:
      properties:
        Add:
          additionalProperties: {type: string}
          type: [object, "null"]
        Remove:
          items: {type: string}
          type: [array, "null"]
        Set:
          additionalProperties: {type: string}
          type: [object, "null"]
      type: object
    ConfigHeaderMatch:
      properties:
        Exact: {type: string}
        Invert: {type: boolean}
        Name: {type: string}
        Prefix: {type: string}
        Present: {type: boolean}
        Regex: {type: string}
        Suffix: {type: string}
      type: object
    ConfigHeaderPermission:
      properties:
        Contains: {type: string}
        Exact: {type: string}
        IgnoreCase: {type: boolean}
        Invert: {type: boolean}
        Name: {type: string}
        Prefix: {type: string}
        Present: {type: boolean}
        Regex: {type: string}
        Suffix: {type: string}
      type: object
    ConfigIngressDefaults:
      properties:
        MaxConcurrentRequests: {format: int64, type: integer}
        MaxConnections: {format: int64, type: integer}
        MaxPendingRequests: {format: int64, type: integer}
        PassiveHealthCheck: {$ref: '#/components/schemas/ConfigPassiveHealth'}
      type: object
    ConfigIngressService:
      properties:
        Hosts:
          items: {type: string}
          type: [array, "null"]
        MaxConcurrentRequests: {format: int64, type: integer}
        MaxConnections: {format: int64, type: integer}
        MaxPendingRequests: {format: int64, type: integer}
        Name: {type: string}
        PassiveHealthCheck: {$ref: '#/components/schemas/ConfigPassiveHealth'}
        RequestHeaders: {$ref: '#/components/schemas/ConfigHeaderChanges'}
        ResponseHeaders: {$ref: '#/components/schemas/ConfigHeaderChanges'}
        TLS: {$ref: '#/components/schemas/ConfigServiceTLS'}
      type: object
    ConfigInstanceLimits:
      properties:
        RequestsMaxBurst: {format: int64, type: integer}
        RequestsPerSecond: {format: int64, type: integer}
        Routes:
          items: {$ref: '#/components/schemas/ConfigRouteLimits'}
          type: [array, "null"]
      type: object
    ConfigIntention:
      properties:
        Action: {type: string}
        CreateIndex: {format: int64, type: integer}
        CreatedAt: {format: date-time, type: string}
        Description: {type: string}
        DestinationNS: {type: string}
        DestinationName: {type: string}
        Hash: {format: byte, type: string}
        ID: {type: string}
        JWT:
          $ref: '#/components/schemas/ConfigJWTRequirement'
          description: of the destination; ignored in writes
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Permissions:
          items: {$ref: '#/components/schemas/ConfigPermission'}
          type: array
        Precedence: {format: int64, type: integer}
        SourceNS: {type: string}
        SourceName: {type: string}
        SourcePeer: {type: string}
        SourceType: {type: string}
        UpdatedAt: {format: date-time, type: string}
      type: object
    ConfigJWTCache:
      properties:
        Size: {format: int64, type: integer}
      type: object
    ConfigJWTForwarding:
      properties:
        HeaderName: {type: string}
        PadForwardPayloadHeader: {type: boolean}
      type: object
    ConfigJWTHeader:
      properties:
        Forward: {type: boolean}
        Name: {type: string}
        ValuePrefix: {type: string}
      type: object
    ConfigJWTLocation:
      properties:
        Cookie: {$ref: '#/components/schemas/ConfigJWTName'}
        Header: {$ref: '#/components/schemas/ConfigJWTHeader'}
        QueryParam: {$ref: '#/components/schemas/ConfigJWTName'}
      type: object
    ConfigJWTName:
      properties:
        Name: {type: string}
      type: object
    ConfigJWTProviderRef:
      properties:
        Name: {type: string}
        VerifyClaims:
          items: {$ref: '#/components/schemas/ConfigClaim'}
          type: array
      type: object
    ConfigJWTRequirement:
      properties:
        Providers:
          items: {$ref: '#/components/schemas/ConfigJWTProviderRef'}
          type: array
      type: object
    ConfigKeyCluster:
      properties:
        ConnectTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        DiscoveryType: {type: string}
        TLSCertificates: {$ref: '#/components/schemas/ConfigKeyTLS'}
      type: object
    ConfigKeyRetry:
      properties:
        NumRetries: {format: int64, type: integer}
        RetryPolicyBackOff: {$ref: '#/components/schemas/ConfigBackOff'}
      type: object
    ConfigKeySet:
      properties:
        Local: {$ref: '#/components/schemas/ConfigLocalKeys'}
        Remote: {$ref: '#/components/schemas/ConfigRemoteKeys'}
      type: object
    ConfigKeyTLS:
      properties:
        CaCertificateProviderInstance: {$ref: '#/components/schemas/ConfigKeyTLSInstance'}
        TrustedCA: {$ref: '#/components/schemas/ConfigKeyTLSTrusted'}
      type: object
    ConfigKeyTLSInstance:
      properties:
        CertificateName: {type: string}
        InstanceName: {type: string}
      type: object
    ConfigKeyTLSTrusted:
      properties:
        EnvironmentVariable: {type: string}
        Filename: {type: string}
        InlineBytes: {format: byte, type: string}
        InlineString: {type: string}
      type: object
    ConfigLeastRequest:
      properties:
        ChoiceCount: {format: int64, type: integer}
      type: object
    ConfigLimits:
      properties:
        MaxConcurrentRequests: {format: int64, type: integer}
        MaxConnections: {format: int64, type: integer}
        MaxPendingRequests: {format: int64, type: integer}
      type: object
    ConfigLinkedService:
      properties:
        CAFile: {type: string}
        CertFile: {type: string}
        DisableAutoHostRewrite: {type: boolean}
        KeyFile: {type: string}
        Name: {type: string}
        SNI: {type: string}
      type: object
    ConfigListener:
      properties:
        Port: {format: int64, type: integer}
        Protocol: {type: string}
        Services:
          items: {$ref: '#/components/schemas/ConfigIngressService'}
          type: [array, "null"]
        TLS: {$ref: '#/components/schemas/ConfigGatewayTLS'}
      type: object
    ConfigLoadBalancer:
      properties:
        HashPolicies:
          items: {$ref: '#/components/schemas/ConfigHashPolicy'}
          type: array
        LeastRequestConfig: {$ref: '#/components/schemas/ConfigLeastRequest'}
        Policy: {type: string}
        RingHashConfig: {$ref: '#/components/schemas/ConfigRingHash'}
      type: object
    ConfigLocalKeys:
      properties:
        Filename: {type: string}
        JWKS: {type: string}
      type: object
    ConfigLocalityMode:
      properties:
        Mode: {type: string}
      type: object
    ConfigMeshHTTP:
      properties:
        Incoming: {$ref: '#/components/schemas/ConfigHTTPIncoming'}
        SanitizeXForwardedClientCert: {type: boolean}
      type: object
    ConfigMeshMode:
      properties:
        Mode: {type: string}
      type: object
    ConfigMeshPeering:
      properties:
        PeerThroughMeshGateways: {type: boolean}
      type: object
    ConfigMeshTLS:
      properties:
        Incoming: {$ref: '#/components/schemas/ConfigTLSRange'}
        Outgoing: {$ref: '#/components/schemas/ConfigTLSRange'}
      type: object
    ConfigMeshTransparentProxy:
      properties:
        MeshDestinationsOnly: {type: boolean}
      type: object
    ConfigNormalization:
      properties:
        HeadersWithUnderscoresAction: {type: string}
        InsecureDisablePathNormalization: {type: boolean}
        MergeSlashes: {type: boolean}
        PathWithEscapedSlashesAction: {type: string}
      type: object
    ConfigParamMatch:
      properties:
        Exact: {type: string}
        Name: {type: string}
        Present: {type: boolean}
        Regex: {type: string}
      type: object
    ConfigPassiveHealth:
      properties:
        BaseEjectionTime:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        EnforcingConsecutive5xx: {format: int64, type: integer}
        Interval:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        MaxEjectionPercent: {format: int64, type: integer}
        MaxFailures: {format: int64, type: integer}
      type: object
    ConfigPermission:
      properties:
        Action: {type: string}
        HTTP: {$ref: '#/components/schemas/ConfigHTTPPermission'}
        JWT: {$ref: '#/components/schemas/ConfigJWTRequirement'}
      type: object
    ConfigRateLimits:
      properties:
        InstanceLevel: {$ref: '#/components/schemas/ConfigInstanceLimits'}
      type: object
    ConfigRedirect:
      properties:
        Datacenter: {type: string}
        Namespace: {description: 'ignored, like Partition', type: string}
        Partition: {type: string}
        Peer: {type: string}
        SamenessGroup: {type: string}
        Service: {type: string}
        ServiceSubset: {type: string}
      type: object
    ConfigReference:
      properties:
        Kind: {type: string}
        Name: {type: string}
        SectionName: {type: string}
      type: object
    ConfigRemoteKeys:
      properties:
        CacheDuration:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        FetchAsynchronously: {type: boolean}
        JWKSCluster: {$ref: '#/components/schemas/ConfigKeyCluster'}
        RequestTimeoutMs: {format: int64, type: integer}
        RetryPolicy: {$ref: '#/components/schemas/ConfigKeyRetry'}
        URI: {type: string}
        UseSNI: {type: boolean}
      type: object
    ConfigResponseFilters:
      properties:
        Headers:
          items: {$ref: '#/components/schemas/ConfigHeaderFilter'}
          type: [array, "null"]
      type: object
    ConfigRetryFilter:
      properties:
        NumRetries: {format: int64, type: integer}
        RetryOn:
          items: {type: string}
          type: [array, "null"]
        RetryOnConnectFailure: {type: boolean}
        RetryOnStatusCodes:
          items: {format: int64, type: integer}
          type: [array, "null"]
      type: object
    ConfigRingHash:
      properties:
        MaximumRingSize: {format: int64, type: integer}
        MinimumRingSize: {format: int64, type: integer}
      type: object
    ConfigRoute:
      properties:
        Destination: {$ref: '#/components/schemas/ConfigRouteDestination'}
        Match: {$ref: '#/components/schemas/ConfigRouteMatch'}
      type: object
    ConfigRouteDestination:
      properties:
        IdleTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Namespace: {description: 'ignored, like Partition', type: string}
        NumRetries: {format: int64, type: integer}
        Partition: {type: string}
        PrefixRewrite: {type: string}
        RequestHeaders: {$ref: '#/components/schemas/ConfigHeaderChanges'}
        RequestTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        ResponseHeaders: {$ref: '#/components/schemas/ConfigHeaderChanges'}
        RetryOn:
          items: {type: string}
          type: array
        RetryOnConnectFailure: {type: boolean}
        RetryOnStatusCodes:
          items: {format: int64, type: integer}
          type: array
        Service: {type: string}
        ServiceSubset: {type: string}
      type: object
    ConfigRouteLimits:
      properties:
        PathExact: {type: string}
        PathPrefix: {type: string}
        PathRegex: {type: string}
        RequestsMaxBurst: {format: int64, type: integer}
        RequestsPerSecond: {format: int64, type: integer}
      type: object
    ConfigRouteMatch:
      properties:
        HTTP: {$ref: '#/components/schemas/ConfigHTTPMatch'}
      type: object
    ConfigRuleMatch:
      properties:
        Headers:
          items: {$ref: '#/components/schemas/ConfigTypedMatch'}
          type: [array, "null"]
        Method: {type: string}
        Path: {$ref: '#/components/schemas/ConfigTypedPath'}
        Query:
          items: {$ref: '#/components/schemas/ConfigTypedMatch'}
          type: [array, "null"]
      type: object
    ConfigSDS:
      properties:
        CertResource: {type: string}
        ClusterName: {type: string}
      type: object
    ConfigSamenessMember:
      properties:
        Peer: {type: string}
      type: object
    ConfigServiceTLS:
      properties:
        SDS: {$ref: '#/components/schemas/ConfigSDS'}
      type: object
    ConfigSource:
      properties:
        Action: {type: string}
        Description: {type: string}
        LegacyCreateTime: {format: date-time, type: string}
        LegacyID: {type: string}
        LegacyMeta:
          additionalProperties: {type: string}
          type: object
        LegacyUpdateTime: {format: date-time, type: string}
        Name: {type: string}
        Peer: {type: string}
        Permissions:
          items: {$ref: '#/components/schemas/ConfigPermission'}
          type: array
        Precedence: {format: int64, type: integer}
        SamenessGroup: {type: string}
        Type: {type: string}
      type: object
    ConfigSplit:
      properties:
        Namespace: {description: 'ignored, like Partition', type: string}
        Partition: {type: string}
        RequestHeaders: {$ref: '#/components/schemas/ConfigHeaderChanges'}
        ResponseHeaders: {$ref: '#/components/schemas/ConfigHeaderChanges'}
        Service: {type: string}
        ServiceSubset: {type: string}
        Weight: {format: double, type: number}
      type: object
    ConfigStatus:
      properties:
        Conditions:
          items: {$ref: '#/components/schemas/ConfigCondition'}
          type: [array, "null"]
      type: object
    ConfigSubset:
      properties:
        Filter: {type: string}
        OnlyPassing: {type: boolean}
      type: object
    ConfigTCPService:
      properties:
        Name: {type: string}
      type: object
    ConfigTLSRange:
      properties:
        CipherSuites:
          items: {type: string}
          type: array
        TLSMaxVersion: {type: string}
        TLSMinVersion: {type: string}
      type: object
    ConfigTimeoutFilter:
      properties:
        IdleTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        RequestTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
      type: object
    ConfigTransparentProxy:
      properties:
        DialedDirectly: {type: boolean}
        OutboundListenerPort: {format: int64, type: integer}
      type: object
    ConfigTypedMatch:
      properties:
        Match: {type: string}
        Name: {type: string}
        Value: {type: string}
      type: object
    ConfigTypedPath:
      properties:
        Match: {type: string}
        Value: {type: string}
      type: object
    ConfigURLRewrite:
      properties:
        Path: {type: string}
      type: object
    ConfigUpstream:
      properties:
        BalanceOutboundConnections: {type: string}
        ConnectTimeoutMs: {format: int64, type: integer}
        EnvoyClusterJSON: {type: string}
        EnvoyListenerJSON: {type: string}
        Limits: {$ref: '#/components/schemas/ConfigLimits'}
        MeshGateway: {$ref: '#/components/schemas/ConfigMeshMode'}
        Name: {type: string}
        PassiveHealthCheck: {$ref: '#/components/schemas/ConfigPassiveHealth'}
        Peer: {type: string}
        Protocol: {type: string}
      type: object
    ConfigUpstreams:
      properties:
        Defaults: {$ref: '#/components/schemas/ConfigUpstream'}
        Overrides:
          items: {$ref: '#/components/schemas/ConfigUpstream'}
          type: array
      type: object
    Coordinate:
      properties:
        Adjustment: {format: double, type: number}
        Error: {format: double, type: number}
        Height: {format: double, type: number}
        Vec:
          items: {format: double, type: number}
          type: [array, "null"]
      type: object
    CoordinateDatacenter:
      properties:
        AreaID: {description: '"wan"', type: string}
        Coordinates:
          items: {$ref: '#/components/schemas/CoordinateEntry'}
          type: [array, "null"]
        Datacenter: {type: string}
      type: object
    CoordinateEntry:
      properties:
        Coord:
          anyOf:
            - {$ref: '#/components/schemas/Coordinate'}
            - {type: "null"}
        Node: {type: string}
        Segment: {type: string}
      type: object
    CoordinateUpdate:
      properties:
        Coord:
          anyOf:
            - {$ref: '#/components/schemas/Coordinate'}
            - {type: "null"}
        Datacenter: {type: string}
        Node: {type: string}
        Segment: {type: string}
      type: object
    Decision:
      properties:
        Access: {type: string}
        Allow: {type: boolean}
        Resource: {type: string}
        Segment: {type: string}
      type: object
    DiscoveryChain:
      properties:
        AutoVirtualIPs:
          description: null if the service has no virtual IP
          items: {type: string}
          type: [array, "null"]
        CustomizationHash:
          description: hash of the overrides that had an effect
          type: string
        Datacenter: {description: datacenter it was compiled for, type: string}
        Default:
          description: no router, splitter or non-empty resolver entry was used
          type: boolean
        EnvoyExtensions:
          items: {$ref: '#/components/schemas/ConfigExtension'}
          type: array
        ManualVirtualIPs:
          items: {type: string}
          type: [array, "null"]
        Namespace: {type: string}
        Nodes:
          additionalProperties: {$ref: '#/components/schemas/DiscoveryNode'}
          type: [object, "null"]
        Partition: {type: string}
        Protocol: {description: shared by all services in the chain, type: string}
        ServiceMeta:
          additionalProperties: {type: string}
          type: object
        ServiceName: {type: string}
        StartNode: {type: string}
        Targets:
          additionalProperties: {$ref: '#/components/schemas/DiscoveryTarget'}
          type: [object, "null"]
      type: object
    DiscoveryFailover:
      properties:
        Policy: {$ref: '#/components/schemas/ConfigFailoverPolicy'}
        Targets:
          items: {type: string}
          type: [array, "null"]
      type: object
    DiscoveryNode:
      properties:
        LoadBalancer: {$ref: '#/components/schemas/ConfigLoadBalancer'}
        Name: {type: string}
        Resolver: {$ref: '#/components/schemas/DiscoveryResolver'}
        Routes:
          items: {$ref: '#/components/schemas/DiscoveryRoute'}
          type: array
        Splits:
          items: {$ref: '#/components/schemas/DiscoverySplit'}
          type: array
        Type: {type: string}
      type: object
    DiscoveryOverrides:
      properties:
        OverrideConnectTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        OverrideMeshGateway: {$ref: '#/components/schemas/ConfigMeshMode'}
        OverrideProtocol: {type: string}
      type: object
    DiscoveryResolver:
      properties:
        ConnectTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Default:
          description: the service has no service-resolver entry, or an empty one
          type: boolean
        Failover: {$ref: '#/components/schemas/DiscoveryFailover'}
        RequestTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Target: {type: string}
      type: object
    DiscoveryRoute:
      properties:
        Definition:
          anyOf:
            - {$ref: '#/components/schemas/ConfigRoute'}
            - {type: "null"}
        NextNode: {type: string}
      type: object
    DiscoverySplit:
      properties:
        Definition:
          anyOf:
            - {$ref: '#/components/schemas/ConfigSplit'}
            - {type: "null"}
        NextNode: {type: string}
        Weight: {format: double, type: number}
      type: object
    DiscoveryTarget:
      properties:
        ConnectTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        Datacenter: {type: string}
        External: {type: boolean}
        ID: {type: string}
        MeshGateway: {$ref: '#/components/schemas/ConfigMeshMode'}
        Name: {type: string}
        Namespace: {type: string}
        Partition: {type: string}
        Peer: {type: string}
        SNI: {type: string}
        Service: {type: string}
        ServiceSubset: {type: string}
        Subset: {$ref: '#/components/schemas/ConfigSubset'}
        TransparentProxy: {$ref: '#/components/schemas/ConfigTransparentProxy'}
      type: object
    EnrollmentAdoptRequest:
      properties:
        CACert: {description: PEM, type: string}
        CAKey: {description: PEM, type: string}
        CertificateLifetime: {description: a duration; the default is `720h`, type: string}
      type: object
    EnrollmentCreatedToken:
      properties:
        CAHash: {description: the CA that the token pins, type: string}
        CreateTime: {format: date-time, type: string}
        DNSNames:
          description: additional certificate names; `*.example.com` becomes `NODE.example.com`
          items: {type: string}
          type: array
        Datacenter:
          description: the one that a token with the role `datacenter` admits
          type: string
        Description: {type: string}
        ExpirationTime: {format: rfc3339, type: string}
        ID: {type: string}
        IPAddresses:
          description: additional certificate addresses
          items: {type: string}
          type: array
        MaxUses: {description: 0 means unlimited, format: int64, type: integer}
        ReuseNames:
          description: a client may take the name of one that the token enrolled and that has left
          type: boolean
        Role: {description: '`server`, `client` or `datacenter`', type: string}
        Token:
          description: the content of a join token file; it cannot be read again
          type: string
        Uses: {format: int64, type: integer}
      type: object
    EnrollmentDatacenterStatus:
      properties:
        Lagging:
          description: 'only the primary reports it: the secondary is silent, or lacks the last step of a rotation'
          type: boolean
        LiveServers: {description: in WAN gossip, format: int64, type: integer}
        Name: {type: string}
        Role: {description: '`primary`, `secondary` or `retired`', type: string}
      type: object
    EnrollmentHost:
      properties:
        Address:
          description: from which it has reached a server, preferably the advertised one; empty if only through a load balancer
          type: string
        AgentAccessor: {description: accessor ID of its agent token, type: string}
        DNSAccessor: {description: accessor ID of its DNS token, type: string}
        DNSNames:
          description: additional names from its join token
          items: {type: string}
          type: array
        HTTPSPort: {format: int64, type: integer}
        IPAddresses:
          description: additional addresses from its join token
          items: {type: string}
          type: array
        JoinTokenID: {type: string}
        Node: {type: string}
        NotAfter:
          description: when that certificate expires
          format: date-time
          type: string
        Revision:
          description: of the CA when it issued the certificate that the host uses
          type: string
        Role: {description: '`server` or `client`', type: string}
      type: object
    EnrollmentHostStatus:
      properties:
        Address:
          description: from which it has reached a server, preferably the advertised one; empty if only through a load balancer
          type: string
        AgentAccessor: {description: accessor ID of its agent token, type: string}
        Current:
          description: it has received the last step of the CA rotation
          type: boolean
        DNSAccessor: {description: accessor ID of its DNS token, type: string}
        DNSNames:
          description: additional names from its join token
          items: {type: string}
          type: array
        HTTPSPort: {format: int64, type: integer}
        IPAddresses:
          description: additional addresses from its join token
          items: {type: string}
          type: array
        JoinTokenID: {type: string}
        Node: {type: string}
        NotAfter:
          description: when that certificate expires
          format: date-time
          type: string
        Revision:
          description: of the CA when it issued the certificate that the host uses
          type: string
        Role: {description: '`server` or `client`', type: string}
        Status:
          description: '`alive`, `failed`, `left`, or `absent` if it is not a member'
          type: string
        UnverifiedAddress:
          description: its advertised address, if its certificate lacks that
          type: string
      type: object
    EnrollmentPromoteRequest:
      properties:
        Force:
          description: although a server of the primary is alive; in the primary, overrule another promotion
          type: boolean
      type: object
    EnrollmentRejoinRequest:
      properties:
        Addresses:
          description: of the primary's servers
          items: {type: string}
          type: [array, "null"]
        Token:
          description: a join token for this datacenter; not needed if only the addresses have changed
          type: string
      type: object
    EnrollmentRemoved:
      properties:
        Blocked: {description: no host can take the name, type: boolean}
        Federated:
          description: a server also had the WAN gossip key and its datacenter's credentials
          type: boolean
        Host:
          $ref: '#/components/schemas/EnrollmentHost'
          description: absent if the host had been removed before
        JoinToken:
          $ref: '#/components/schemas/EnrollmentTokenRecord'
          description: the token that it joined with, if that is still valid
        NodeIDUnknown:
          description: repeat the removal if the host returns
          type: boolean
      type: object
    EnrollmentRetireRequest:
      properties:
        Force: {description: although one of its servers is alive, type: boolean}
        Name: {type: string}
      type: object
    EnrollmentRoots:
      properties:
        Revision: {description: changes with each step of a rotation, type: string}
        Roots:
          description: PEM; the active root is first
          items: {type: string}
          type: [array, "null"]
      type: object
    EnrollmentRotateRequest:
      properties:
        Domains:
          description: 'with `trust`: domains to add to the name constraint'
          items: {type: string}
          type: [array, "null"]
        Force:
          description: skip the checks for datacenters that lag, and for agents that are behind, unenrolled or removed
          type: boolean
        ServerNames:
          description: 'with `trust`: DNS names to add to every server''s certificate'
          items: {type: string}
          type: [array, "null"]
        Step: {description: '`trust`, `switch` or `finish`', type: string}
      type: object
    EnrollmentRotated:
      properties:
        OldTokens:
          description: 'after `finish`: valid join tokens that pin a former CA'
          items: {$ref: '#/components/schemas/EnrollmentTokenRecord'}
          type: array
        Roots:
          description: PEM; the active root is first
          items: {type: string}
          type: [array, "null"]
      type: object
    EnrollmentStatus:
      properties:
        Blocked:
          description: names of removed hosts
          items: {type: string}
          type: array
        CAHash: {description: SHA-256 of the active CA's public key, type: string}
        CANotAfter: {format: date-time, type: string}
        CertificateLifetime: {description: a duration, type: string}
        Datacenter: {type: string}
        Datacenters:
          items: {$ref: '#/components/schemas/EnrollmentDatacenterStatus'}
          type: array
        Domain: {type: string}
        Domains:
          description: the active CA's name constraint
          items: {type: string}
          type: array
        Hosts:
          items: {$ref: '#/components/schemas/EnrollmentHostStatus'}
          type: [array, "null"]
        IncompleteRemovals:
          description: members whose removal has to be repeated
          items: {type: string}
          type: array
        NeedsRestart:
          description: the leader started before the primary changed
          type: boolean
        Primary:
          description: the primary datacenter; this and the following fields need a federation
          type: string
        Rotation:
          description: 'the last step of an unfinished CA rotation: `trust` or `switch`'
          type: string
        ServerNames:
          description: DNS names in every server's certificate
          items: {type: string}
          type: array
        SyncError:
          description: why this secondary fails to fetch the CA and the WAN keys
          type: string
        Unenrolled:
          description: members that have not enrolled
          items: {type: string}
          type: array
        Voters: {format: int64, type: integer}
      type: object
    EnrollmentTargetGroup:
      properties:
        labels:
          additionalProperties: {type: string}
          type: [object, "null"]
        targets:
          items: {type: string}
          type: [array, "null"]
      type: object
    EnrollmentTokenRecord:
      properties:
        CAHash: {description: the CA that the token pins, type: string}
        CreateTime: {format: date-time, type: string}
        DNSNames:
          description: additional certificate names; `*.example.com` becomes `NODE.example.com`
          items: {type: string}
          type: array
        Datacenter:
          description: the one that a token with the role `datacenter` admits
          type: string
        Description: {type: string}
        ExpirationTime: {format: rfc3339, type: string}
        ID: {type: string}
        IPAddresses:
          description: additional certificate addresses
          items: {type: string}
          type: array
        MaxUses: {description: 0 means unlimited, format: int64, type: integer}
        ReuseNames:
          description: a client may take the name of one that the token enrolled and that has left
          type: boolean
        Role: {description: '`server`, `client` or `datacenter`', type: string}
        Uses: {format: int64, type: integer}
      type: object
    EnrollmentTokenRequest:
      properties:
        DNSNames:
          description: additional certificate names; `*.example.com` becomes `NODE.example.com`
          items: {type: string}
          type: [array, "null"]
        Datacenter:
          description: 'with the role `datacenter`: its name. The first such token starts WAN gossip'
          type: string
        Description: {type: string}
        IPAddresses:
          description: additional certificate addresses
          items: {type: string}
          type: [array, "null"]
        MaxUses: {description: 0 means unlimited, format: int64, type: integer}
        ReuseNames:
          description: a client may take the name of one that the token enrolled and that has left
          type: boolean
        Role: {description: '`server`, `client` or `datacenter`', type: string}
        TTL:
          description: a duration, or `0` for no expiry; the default is no expiry for clients, and otherwise `24h`
          type: string
      type: object
    ExpandedToken:
      properties:
        AccessorID: {description: public identifier, type: string}
        AgentACLDefaultPolicy: {type: string}
        AgentACLDownPolicy: {type: string}
        AuthMethod: {description: set for tokens created by login, type: string}
        CreateIndex: {format: int64, type: integer}
        CreateTime: {format: date-time, type: string}
        Description: {type: string}
        ExpandedPolicies:
          items: {$ref: '#/components/schemas/ACLPolicy'}
          type: [array, "null"]
        ExpandedRoles:
          items: {$ref: '#/components/schemas/ACLRole'}
          type: [array, "null"]
        ExpirationTime: {format: rfc3339, type: string}
        Hash:
          format: byte
          type: [string, "null"]
        Local: {type: boolean}
        ModifyIndex: {format: int64, type: integer}
        NamespaceDefaultPolicyIDs:
          items: {type: string}
          type: [array, "null"]
        NamespaceDefaultRoleIDs:
          items: {type: string}
          type: [array, "null"]
        NodeIdentities:
          items: {$ref: '#/components/schemas/ACLNodeIdentity'}
          type: array
        Policies:
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        ResolvedByAgent: {type: string}
        Roles:
          description: tokens only
          items: {$ref: '#/components/schemas/ACLLink'}
          type: array
        SecretID: {type: string}
        ServiceIdentities:
          items: {$ref: '#/components/schemas/ACLServiceIdentity'}
          type: array
        TemplatedPolicies:
          items: {$ref: '#/components/schemas/ACLTemplatedPolicy'}
          type: array
      type: object
    ExportedServicesEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [exported-services]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Services:
          items: {$ref: '#/components/schemas/ConfigExportedService'}
          type: array
      required: [Kind]
      type: object
    ExposeConfig:
      properties:
        Checks: {type: boolean}
        Paths:
          items: {$ref: '#/components/schemas/ExposePath'}
          type: array
      type: object
    ExposePath:
      properties:
        ListenerPort: {format: int64, type: integer}
        LocalPathPort: {format: int64, type: integer}
        ParsedFromCheck: {type: boolean}
        Path: {type: string}
        Protocol: {type: string}
      type: object
    ExternalLease:
      properties:
        Checks: {description: how many it runs now, format: int64, type: integer}
        Name: {type: string}
      type: object
    ExternalStatus:
      properties:
        Checks:
          description: network checks that the servers are to run
          format: int64
          type: integer
        ConsulESM: {description: consul-esm is registered, type: boolean}
        Heartbeats:
          description: TTL checks of cluster registrations
          format: int64
          type: integer
        Servers:
          items: {$ref: '#/components/schemas/ExternalLease'}
          type: [array, "null"]
        Unassigned:
          description: network checks that no server can run
          format: int64
          type: integer
        Warnings:
          description: about targets that nothing checks
          items: {type: string}
          type: [array, "null"]
      type: object
    FederationStateReply:
      properties:
        State:
          anyOf:
            - {$ref: '#/components/schemas/FederationstateState'}
            - {type: "null"}
      type: object
    FederationstateState:
      properties:
        CreateIndex: {format: int64, type: integer}
        Datacenter: {type: string}
        MeshGateways:
          items: {$ref: '#/components/schemas/CatalogEntry'}
          type: [array, "null"]
        ModifyIndex: {format: int64, type: integer}
        PrimaryModifyIndex:
          description: the ModifyIndex in the primary datacenter
          format: int64
          type: integer
        UpdatedAt:
          description: when the datacenter reported the gateways, by its own clock
          format: date-time
          type: string
      type: object
    FileSystemCertificateEntry:
      properties:
        Certificate: {type: string}
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [file-system-certificate]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        PrivateKey: {type: string}
      required: [Kind]
      type: object
    GossipCoordinate:
      properties:
        Adjustment: {format: double, type: number}
        Error: {format: double, type: number}
        Height: {format: double, type: number}
        Vec:
          items: {format: double, type: number}
          type: [array, "null"]
      type: object
    GossipKeyringResponse:
      properties:
        Datacenter: {type: string}
        Keys:
          additionalProperties: {format: int64, type: integer}
          description: member count by installed key
          type: [object, "null"]
        Messages:
          additionalProperties: {type: string}
          description: errors by member name
          type: object
        NumNodes: {format: int64, type: integer}
        PrimaryKeys:
          additionalProperties: {format: int64, type: integer}
          description: member count by primary key
          type: [object, "null"]
        Segment: {type: string}
        WAN: {type: boolean}
      type: object
    HealthEvent:
      properties:
        CheckID: {type: string}
        CheckName: {type: string}
        From: {type: string}
        Index: {format: int64, type: integer}
        Node: {type: string}
        Output: {type: string}
        ServiceID: {type: string}
        ServiceName: {type: string}
        Time: {description: RFC 3339, type: string}
        To: {type: string}
        Type: {type: string}
      type: object
    HttpRouteEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Hostnames:
          items: {type: string}
          type: [array, "null"]
        Kind:
          enum: [http-route]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Parents:
          items: {$ref: '#/components/schemas/ConfigReference'}
          type: [array, "null"]
        Rules:
          items: {$ref: '#/components/schemas/ConfigHTTPRule'}
          type: [array, "null"]
        Status: {$ref: '#/components/schemas/ConfigStatus'}
      required: [Kind]
      type: object
    IngressGatewayEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Defaults: {$ref: '#/components/schemas/ConfigIngressDefaults'}
        Hash: {format: double, type: number}
        Kind:
          enum: [ingress-gateway]
          type: string
        Listeners:
          items: {$ref: '#/components/schemas/ConfigListener'}
          type: [array, "null"]
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        TLS: {$ref: '#/components/schemas/ConfigGatewayTLS'}
      required: [Kind]
      type: object
    InlineCertificateEntry:
      properties:
        Certificate: {type: string}
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [inline-certificate]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        PrivateKey: {description: '`<hidden>` without mesh:write', type: string}
      required: [Kind]
      type: object
    JwtProviderEntry:
      properties:
        Audiences:
          items: {type: string}
          type: array
        CacheConfig: {$ref: '#/components/schemas/ConfigJWTCache'}
        ClockSkewSeconds: {format: int64, type: integer}
        CreateIndex: {format: int64, type: integer}
        Forwarding: {$ref: '#/components/schemas/ConfigJWTForwarding'}
        Hash: {format: double, type: number}
        Issuer: {type: string}
        JSONWebKeySet: {$ref: '#/components/schemas/ConfigKeySet'}
        Kind:
          enum: [jwt-provider]
          type: string
        Locations:
          items: {$ref: '#/components/schemas/ConfigJWTLocation'}
          type: array
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
      required: [Kind]
      type: object
    KVDetails:
      properties:
        AccessorID: {type: string}
        Author: {type: string}
        Flags: {format: int64, type: integer}
        Folder: {type: boolean}
        Key: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Note: {type: string}
        Session: {type: string}
        Size: {description: 'of the value, in bytes', format: int64, type: integer}
        TTL: {type: string}
        Time: {description: RFC 3339, type: string}
      type: object
    KVEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Flags: {description: opaque to the server, format: int64, type: integer}
        Key: {type: string}
        LockIndex:
          description: number of times the lock has been acquired
          format: int64
          type: integer
        ModifyIndex: {format: int64, type: integer}
        Session: {description: ID of the session that holds the lock, type: string}
        TTL:
          description: the key expires this long after its last write; "" means never
          type: string
        Value:
          format: byte
          type: [string, "null"]
      type: object
    KVHistoryChange:
      properties:
        Action: {type: string}
        Flags: {format: int64, type: integer}
        Key: {type: string}
        Live: {type: string}
        Locked:
          description: a session holds the key's lock; only for information
          type: boolean
        ModifyIndex: {format: int64, type: integer}
        Revision: {format: int64, type: integer}
        TTL: {type: string}
        Value: {format: byte, type: string}
      type: object
    KVHistoryKey:
      properties:
        Enabled: {type: boolean}
        Key: {type: string}
        ModifyIndex:
          description: 0 if the key does not exist
          format: int64
          type: integer
        Revisions:
          description: newest first
          items: {$ref: '#/components/schemas/KVRevision'}
          type: [array, "null"]
        Setting:
          anyOf:
            - {$ref: '#/components/schemas/KVSetting'}
            - {type: "null"}
      type: object
    KVHistoryPlan:
      properties:
        Changes:
          items: {$ref: '#/components/schemas/KVHistoryChange'}
          type: [array, "null"]
        Denied:
          description: keys that differ, and that the token may not write
          items: {type: string}
          type: [array, "null"]
        Incomplete:
          description: further keys may differ that the plan cannot name
          type: boolean
        Index:
          description: the index that the request stands for
          format: int64
          type: integer
        Next: {description: 'the After of the next page, or ""', type: string}
        Skipped:
          description: the keys that the rollback leaves alone
          items: {$ref: '#/components/schemas/KVHistorySkipped'}
          type: [array, "null"]
        UnknownTTL:
          description: keys that Changes recreate without a TTL, although they may have had one
          items: {type: string}
          type: [array, "null"]
        Unreachable:
          description: keys whose state at the target is unknown
          items: {type: string}
          type: [array, "null"]
      type: object
    KVHistoryRestore:
      properties:
        Changes:
          items: {$ref: '#/components/schemas/KVHistoryChange'}
          type: [array, "null"]
      type: object
    KVHistoryRestored:
      properties:
        Applied: {format: int64, type: integer}
        Conflicts:
          description: keys that changed since the plan, or whose revision is gone
          items: {type: string}
          type: [array, "null"]
      type: object
    KVHistorySkipped:
      properties:
        Key: {type: string}
        Reason: {type: string}
      type: object
    KVMatch:
      properties:
        Excerpt: {description: the part of that line around the match, type: string}
        InName: {type: boolean}
        Key: {type: string}
        Line:
          description: of the first match in the value, from 1; 0 if there is none
          format: int64
          type: integer
      type: object
    KVReplicationHop:
      properties:
        Datacenter: {type: string}
        Prefix: {type: string}
      type: object
    KVReplicationStatus:
      properties:
        Batches: {format: int64, type: integer}
        Behind: {description: 'time since Synced, or ""', type: string}
        Cursor: {description: position of the full sync in progress, type: string}
        Datacenter: {description: source, type: string}
        Deleted: {description: keys, format: int64, type: integer}
        Destination: {type: string}
        Exclude:
          items: {type: string}
          type: [array, "null"]
        Failures: {description: attempts, format: int64, type: integer}
        Index:
          description: source index up to which changes are applied
          format: int64
          type: integer
        LastError:
          description: most recent failure, even if a later attempt succeeded
          type: string
        LastFailure:
          description: time of LastError
          format: date-time
          type: [string, "null"]
        Source: {type: string}
        SourceIndex:
          description: latest index reported by the source
          format: int64
          type: integer
        State: {type: string}
        Synced:
          description: when the replica was last in sync; null if never under this leader
          format: date-time
          type: [string, "null"]
        Upstream:
          description: where the source's keys are replicated from
          items: {$ref: '#/components/schemas/KVReplicationHop'}
          type: [array, "null"]
        Written: {description: keys, format: int64, type: integer}
      type: object
    KVReplicationStatuses:
      properties:
        Rules:
          items: {$ref: '#/components/schemas/KVReplicationStatus'}
          type: [array, "null"]
      type: object
    KVRevision:
      properties:
        AccessorID: {type: string}
        Author: {description: the description that the token had, type: string}
        Flags: {format: int64, type: integer}
        Index: {format: int64, type: integer}
        Key: {type: string}
        Locked: {description: a session held or had held the key, type: boolean}
        Note: {type: string}
        Op: {type: string}
        TTL: {type: string}
        TTLKnown:
          description: an empty TTL means that the key had none
          type: boolean
        Time: {description: RFC 3339, type: string}
        Value:
          format: byte
          type: [string, "null"]
      type: object
    KVSearchResult:
      properties:
        Matches:
          items: {$ref: '#/components/schemas/KVMatch'}
          type: [array, "null"]
        Next:
          description: if a limit ended the search, the After that continues it
          type: string
      type: object
    KVSetting:
      properties:
        MaxAge:
          description: a duration, counted from when a revision was replaced
          type: string
        MaxBytes:
          description: for all keys to which the setting applies, not counting held revisions
          format: int64
          type: integer
        MaxRevisions:
          description: per key, including the current one
          format: int64
          type: integer
        Prefix: {type: string}
        Usage:
          $ref: '#/components/schemas/KVUsage'
          description: set in responses, never stored
      type: object
    KVUsage:
      properties:
        Bytes: {description: counted against MaxBytes, format: int64, type: integer}
        Evicted:
          description: revisions that the byte limit has evicted
          format: int64
          type: integer
        HeldBytes:
          description: exempt from it; includes the memory overhead of each revision
          format: int64
          type: integer
        LastEviction: {description: 'RFC 3339, or ""', type: string}
      type: object
    KeyringBody:
      properties:
        Key: {type: string}
      type: object
    Locality:
      properties:
        Region: {type: string}
        Zone: {type: string}
      type: object
    LoggingWarning:
      properties:
        Count:
          description: occurrences without a pause of 15 minutes
          format: int64
          type: integer
        Last: {description: of the last occurrence, format: date-time, type: string}
        Level: {description: warn or error, type: string}
        Problem: {description: the code in that line, type: string}
        Startup:
          description: it has not occurred since shortly after the agent found its cluster
          type: boolean
        Text:
          description: the last such line, shortened and without its time and level
          type: string
      type: object
    Member:
      properties:
        Addr: {type: string}
        DelegateCur: {format: int64, type: integer}
        DelegateMax: {format: int64, type: integer}
        DelegateMin: {format: int64, type: integer}
        Name: {type: string}
        Port: {format: int64, type: integer}
        ProtocolCur: {format: int64, type: integer}
        ProtocolMax: {format: int64, type: integer}
        ProtocolMin: {format: int64, type: integer}
        Release:
          description: only with ?releases; omitted if the member advertises none, as with Consul
          type: string
        Status:
          description: 1 alive, 2 leaving, 3 left, 4 failed
          format: int64
          type: integer
        Tags:
          additionalProperties: {type: string}
          type: [object, "null"]
        Unreachable:
          description: 'only with ?ping: a server that gossip still lists does not respond'
          type: boolean
      type: object
    MeshEntry:
      properties:
        AllowEnablingPermissiveMutualTLS: {type: boolean}
        CreateIndex: {format: int64, type: integer}
        HTTP: {$ref: '#/components/schemas/ConfigMeshHTTP'}
        Hash: {format: double, type: number}
        Kind:
          enum: [mesh]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Peering: {$ref: '#/components/schemas/ConfigMeshPeering'}
        TLS: {$ref: '#/components/schemas/ConfigMeshTLS'}
        TransparentProxy: {$ref: '#/components/schemas/ConfigMeshTransparentProxy'}
        ValidateClusters: {type: boolean}
      required: [Kind]
      type: object
    MeshGatewayConfig:
      properties:
        Mode: {type: string}
      type: object
    MetricsGaugeValue:
      properties:
        Labels:
          additionalProperties: {type: string}
          type: [object, "null"]
        Name: {type: string}
        Value: {format: double, type: number}
      type: object
    MetricsPointValue:
      properties:
        Name: {type: string}
        Points:
          items: {format: double, type: number}
          type: [array, "null"]
      type: object
    MetricsSampledValue:
      properties:
        Count: {format: int64, type: integer}
        Labels:
          additionalProperties: {type: string}
          type: [object, "null"]
        Max: {format: double, type: number}
        Mean: {format: double, type: number}
        Min: {format: double, type: number}
        Name: {type: string}
        Rate: {format: double, type: number}
        Stddev: {format: double, type: number}
        Sum: {format: double, type: number}
      type: object
    MetricsSummary:
      properties:
        Counters:
          items: {$ref: '#/components/schemas/MetricsSampledValue'}
          type: [array, "null"]
        Gauges:
          items: {$ref: '#/components/schemas/MetricsGaugeValue'}
          type: [array, "null"]
        Points:
          items: {$ref: '#/components/schemas/MetricsPointValue'}
          type: [array, "null"]
        Samples:
          items: {$ref: '#/components/schemas/MetricsSampledValue'}
          type: [array, "null"]
        Timestamp: {type: string}
      type: object
    PeeredServiceName:
      properties:
        Peer: {type: string}
        ServiceName:
          properties:
            Name: {type: string}
          type: object
      type: object
    Peering:
      properties:
        CreateIndex: {format: int64, type: integer}
        ID: {type: string}
        ManualServerAddresses:
          description: dialed instead of PeerServerAddresses
          items: {type: string}
          type: array
        Mesh:
          description: this cluster has turned mesh traffic on
          type: boolean
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        PeerCAPems:
          items: {type: string}
          type: array
        PeerID:
          description: the acceptor's ID for the peering; set only on the dialer
          type: string
        PeerMesh: {description: so has the peer; computed on read, type: boolean}
        PeerServerAddresses:
          items: {type: string}
          type: array
        PeerServerName: {type: string}
        Remote:
          properties:
            Datacenter: {type: string}
            Partition: {type: string}
          type: object
        State: {type: string}
        StreamStatus: {$ref: '#/components/schemas/PeeringStreamStatus'}
      type: object
    PeeringRequest:
      properties:
        Mesh: {type: boolean}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        Partition: {type: string}
        PeerName: {type: string}
        PeeringToken: {type: string}
        ServerExternalAddresses:
          items: {type: string}
          type: [array, "null"]
      type: object
    PeeringStreamStatus:
      properties:
        ExportedServices:
          description: computed on read
          items: {type: string}
          type: [array, "null"]
        ImportedServices:
          items: {type: string}
          type: [array, "null"]
        LastHeartbeat:
          format: date-time
          type: [string, "null"]
        LastReceive:
          format: date-time
          type: [string, "null"]
        LastSend:
          format: date-time
          type: [string, "null"]
      type: object
    PreparedDNS:
      properties:
        TTL: {description: '"" means the service''s TTL', type: string}
      type: object
    PreparedFailover:
      properties:
        Datacenters:
          items: {type: string}
          type: [array, "null"]
        NearestN: {format: int64, type: integer}
        Targets:
          items: {$ref: '#/components/schemas/PreparedTarget'}
          type: [array, "null"]
      type: object
    PreparedQuery:
      properties:
        CreateIndex: {format: int64, type: integer}
        DNS: {$ref: '#/components/schemas/PreparedDNS'}
        ID: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Service: {$ref: '#/components/schemas/PreparedService'}
        Session:
          description: if set, the query is deleted when this session is invalidated
          type: string
        Template: {$ref: '#/components/schemas/PreparedTemplate'}
        Token:
          description: if set, the query runs with this token instead of the caller's
          type: string
      type: object
    PreparedService:
      properties:
        Connect: {type: boolean}
        Failover: {$ref: '#/components/schemas/PreparedFailover'}
        IgnoreCheckIDs:
          items: {type: string}
          type: [array, "null"]
        Near:
          description: a node name, "_agent" or "_ip"; "" means random order
          type: string
        NodeMeta:
          additionalProperties: {type: string}
          type: [object, "null"]
        OnlyPassing: {type: boolean}
        Peer: {type: string}
        SamenessGroup: {type: string}
        Service: {type: string}
        ServiceMeta:
          additionalProperties: {type: string}
          type: [object, "null"]
        Tags:
          description: required tags; a leading ! excludes the tag
          items: {type: string}
          type: [array, "null"]
      type: object
    PreparedTarget:
      properties:
        Datacenter: {type: string}
        Peer: {type: string}
      type: object
    PreparedTemplate:
      properties:
        Regexp: {type: string}
        RemoveEmptyTags: {type: boolean}
        Type:
          description: '"name_prefix_match", or "" for a plain query'
          type: string
      type: object
    Problem:
      properties:
        Advice:
          description: the usual remedy, or that of this error
          type: string
        CausedBy:
          description: another listed problem that explains this one
          type: string
        Code:
          description: the kind of problem, which has a section in the manual
          type: string
        Count: {description: failures since then, format: int64, type: integer}
        Error:
          description: the last error, which can contain text from a peer
          type: string
        Last: {description: of the last failure, format: date-time, type: string}
        NeedsAction:
          description: this kind of problem rarely ends without a person
          type: boolean
        Persistent:
          description: it has lasted long enough for a warning
          type: boolean
        Since:
          description: of the first failure after the last success
          format: date-time
          type: string
        Subject:
          description: the server, datacenter or other party; for a listener, the last peer that it refused
          type: string
        Summary: {description: what fails, type: string}
      type: object
    ProxyDefaultsEntry:
      properties:
        AccessLogs: {$ref: '#/components/schemas/ConfigAccessLogs'}
        Config: {additionalProperties: true, type: object}
        CreateIndex: {format: int64, type: integer}
        EnvoyExtensions:
          items: {$ref: '#/components/schemas/ConfigExtension'}
          type: array
        Expose: {$ref: '#/components/schemas/ConfigExpose'}
        FailoverPolicy: {$ref: '#/components/schemas/ConfigFailoverPolicy'}
        Hash: {format: double, type: number}
        Kind:
          enum: [proxy-defaults]
          type: string
        MeshGateway: {$ref: '#/components/schemas/ConfigMeshMode'}
        Meta:
          additionalProperties: {type: string}
          type: object
        Mode: {type: string}
        ModifyIndex: {format: int64, type: integer}
        MutualTLSMode: {type: string}
        Name: {type: string}
        PrioritizeByLocality: {$ref: '#/components/schemas/ConfigLocalityMode'}
        TransparentProxy: {$ref: '#/components/schemas/ConfigTransparentProxy'}
      required: [Kind]
      type: object
    QueryExplanation:
      properties:
        Backend: {format: int64, type: integer}
        ConsistencyLevel: {type: string}
        Index: {format: int64, type: integer}
        KnownLeader: {type: boolean}
        LastContact: {description: milliseconds, format: int64, type: integer}
        NotModified: {type: boolean}
        Query:
          anyOf:
            - {$ref: '#/components/schemas/PreparedQuery'}
            - {type: "null"}
        ResultsFilteredByACLs: {type: boolean}
      type: object
    QueryResult:
      properties:
        Backend: {format: int64, type: integer}
        ConsistencyLevel: {type: string}
        DNS: {$ref: '#/components/schemas/PreparedDNS'}
        Datacenter: {type: string}
        Failovers: {format: int64, type: integer}
        Index: {format: int64, type: integer}
        KnownLeader: {type: boolean}
        LastContact: {description: milliseconds, format: int64, type: integer}
        Nodes:
          items: {$ref: '#/components/schemas/CatalogEntry'}
          type: [array, "null"]
        NotModified: {type: boolean}
        PeerName: {type: string}
        ResultsFilteredByACLs: {type: boolean}
        Service: {type: string}
      type: object
    Quota:
      properties:
        AccessorID:
          description: '"" and "*" mean each token that has no quota of its own'
          type: string
        Description: {type: string}
        KeyPrefix: {type: string}
        MaxBlockingQueries: {format: int64, type: integer}
        MaxBytes:
          description: of keys and values together
          format: int64
          type: integer
        MaxInstances: {format: int64, type: integer}
        MaxKeys: {format: int64, type: integer}
        MaxReadRate: {description: per second, format: double, type: number}
        MaxWriteRate: {description: per second, format: double, type: number}
        Mode: {type: string}
        Name: {type: string}
        ServicePrefix: {description: 'case-insensitive, like service names', type: string}
      type: object
    QuotaStatus:
      properties:
        AccessorID:
          description: '"" and "*" mean each token that has no quota of its own'
          type: string
        Description: {type: string}
        Exceeded:
          description: requests in the last five minutes that were refused, or would have been in enforce mode
          format: int64
          type: integer
        KeyPrefix: {type: string}
        MaxBlockingQueries: {format: int64, type: integer}
        MaxBytes:
          description: of keys and values together
          format: int64
          type: integer
        MaxInstances: {format: int64, type: integer}
        MaxKeys: {format: int64, type: integer}
        MaxReadRate: {description: per second, format: double, type: number}
        MaxWriteRate: {description: per second, format: double, type: number}
        Mode: {type: string}
        Name: {type: string}
        ServicePrefix: {description: 'case-insensitive, like service names', type: string}
        Usage: {$ref: '#/components/schemas/QuotaUsage'}
        Utilization:
          description: the highest ratio of usage to limit
          format: double
          type: number
      type: object
    QuotaUsage:
      properties:
        BlockingQueries: {format: int64, type: integer}
        Bytes: {format: int64, type: integer}
        Instances: {format: int64, type: integer}
        Keys: {format: int64, type: integer}
        ReadRate: {format: double, type: number}
        WriteRate: {format: double, type: number}
      type: object
    RaftImported:
      properties:
        Index: {format: int64, type: integer}
        NotSupported:
          additionalProperties: {format: int64, type: integer}
          type: [object, "null"]
        TakenOver:
          additionalProperties: {format: int64, type: integer}
          type: [object, "null"]
        Warnings:
          description: name the skipped and changed records
          items: {type: string}
          type: array
      type: object
    RaftServer:
      properties:
        Address: {type: string}
        ID: {type: string}
        LastIndex: {format: int64, type: integer}
        Leader: {type: boolean}
        Node: {type: string}
        ProtocolVersion: {type: string}
        Voter: {type: boolean}
      type: object
    RaftServerRelease:
      properties:
        Address: {type: string}
        ID: {type: string}
        Leader: {type: boolean}
        Name: {type: string}
        Peer:
          description: false for a live server that the leader has not added to Raft
          type: boolean
        Release: {type: string}
        Status: {description: in gossip, type: string}
      type: object
    RaftUpgradeStatus:
      properties:
        Features:
          description: those that have ended the rollback
          items: {$ref: '#/components/schemas/RaftUsedFeature'}
          type: [array, "null"]
        Finalized:
          description: true if Release needs no further finalization
          type: boolean
        OldestRelease: {description: that the datacenter can roll back to, type: string}
        Pending:
          description: features that wait for the finalization; only 0.12.0 lists any
          items: {type: string}
          type: [array, "null"]
        Release: {description: of the server that responds, type: string}
        Servers:
          description: the Raft peers, and live servers that are not peers
          items: {$ref: '#/components/schemas/RaftServerRelease'}
          type: [array, "null"]
        Titles:
          additionalProperties: {type: string}
          type: object
      type: object
    RaftUsedFeature:
      properties:
        Name: {type: string}
        Release: {type: string}
      type: object
    ReplicationAccepted:
      properties:
        Sources:
          items: {$ref: '#/components/schemas/ReplicationAcceptedSource'}
          type: [array, "null"]
      type: object
    ReplicationAcceptedSource:
      properties:
        Origin:
          description: ID of the cluster in which the source's data began
          type: string
        PreviousOrigin:
          description: the same for the replicas that it replaces
          type: string
        Role:
          description: '`primary` for ACLs, config entries and the mesh CA, or `kv`'
          type: string
      type: object
    ReviewedPolicy:
      properties:
        CreateIndex: {format: int64, type: integer}
        Datacenters:
          description: empty means all datacenters
          items: {type: string}
          type: array
        Description: {type: string}
        Hash:
          format: byte
          type: [string, "null"]
        ID: {type: string}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Rules: {type: string}
        Warnings:
          description: only with ?warnings
          items: {type: string}
          type: array
      type: object
    SamenessGroupEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        DefaultForFailover: {type: boolean}
        Hash: {format: double, type: number}
        IncludeLocal: {type: boolean}
        Kind:
          enum: [sameness-group]
          type: string
        Members:
          items: {$ref: '#/components/schemas/ConfigSamenessMember'}
          type: array
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
      required: [Kind]
      type: object
    SecurityFinding:
      properties:
        Close: {description: configuration line or command, type: string}
        Key: {description: configuration key, type: string}
        Text: {description: description of the risk, type: string}
        Warning:
          description: the setting is secure, but breaks a feature; only with warnings
          type: boolean
      type: object
    SelfConfig:
      properties:
        BuildDate: {type: string}
        Datacenter: {type: string}
        NodeID: {type: string}
        NodeName: {type: string}
        PrimaryDatacenter: {type: string}
        Revision: {type: string}
        Server: {type: boolean}
        Version: {type: string}
      type: object
    ServerHealth:
      properties:
        Address: {type: string}
        Healthy: {type: boolean}
        ID: {type: string}
        LastContact:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        LastIndex: {format: int64, type: integer}
        LastTerm: {format: int64, type: integer}
        Leader: {type: boolean}
        Name: {type: string}
        SerfStatus: {type: string}
        StableSince: {format: date-time, type: string}
        Version: {type: string}
        Voter: {type: boolean}
      type: object
    ServiceAddress:
      properties:
        Address: {type: string}
        Port: {format: int64, type: integer}
      type: object
    ServiceDefaultsEntry:
      properties:
        BalanceInboundConnections: {type: string}
        CreateIndex: {format: int64, type: integer}
        Destination: {$ref: '#/components/schemas/ConfigDestination'}
        EnvoyExtensions:
          items: {$ref: '#/components/schemas/ConfigExtension'}
          type: array
        Expose: {$ref: '#/components/schemas/ConfigExpose'}
        ExternalSNI: {type: string}
        Hash: {format: double, type: number}
        Kind:
          enum: [service-defaults]
          type: string
        LocalConnectTimeoutMs: {format: int64, type: integer}
        LocalRequestTimeoutMs: {format: int64, type: integer}
        MaxInboundConnections: {format: int64, type: integer}
        MaxRequestHeadersKB: {format: int64, type: integer}
        MeshGateway: {$ref: '#/components/schemas/ConfigMeshMode'}
        Meta:
          additionalProperties: {type: string}
          type: object
        Mode: {type: string}
        ModifyIndex: {format: int64, type: integer}
        MutualTLSMode: {type: string}
        Name: {type: string}
        Protocol: {type: string}
        RateLimits: {$ref: '#/components/schemas/ConfigRateLimits'}
        TransparentProxy: {$ref: '#/components/schemas/ConfigTransparentProxy'}
        UpstreamConfig: {$ref: '#/components/schemas/ConfigUpstreams'}
      required: [Kind]
      type: object
    ServiceHealth:
      properties:
        AggregatedStatus: {type: string}
        Checks:
          items: {$ref: '#/components/schemas/AgentCheck'}
          type: [array, "null"]
        Service:
          anyOf:
            - {$ref: '#/components/schemas/AgentService'}
            - {type: "null"}
      type: object
    ServiceIntentionsEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        JWT: {$ref: '#/components/schemas/ConfigJWTRequirement'}
        Kind:
          enum: [service-intentions]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Sources:
          items: {$ref: '#/components/schemas/ConfigSource'}
          type: [array, "null"]
      required: [Kind]
      type: object
    ServicePort:
      properties:
        Default: {type: boolean}
        Name: {type: string}
        Port: {format: int64, type: integer}
      type: object
    ServiceResolverEntry:
      properties:
        ConnectTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          format: go-duration
        CreateIndex: {format: int64, type: integer}
        DefaultSubset: {type: string}
        Failover:
          additionalProperties: {$ref: '#/components/schemas/ConfigFailover'}
          type: object
        Hash: {format: double, type: number}
        Kind:
          enum: [service-resolver]
          type: string
        LoadBalancer: {$ref: '#/components/schemas/ConfigLoadBalancer'}
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        PrioritizeByLocality: {$ref: '#/components/schemas/ConfigLocalityMode'}
        Redirect: {$ref: '#/components/schemas/ConfigRedirect'}
        RequestTimeout:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          description: negative disables the timeout
          format: go-duration
        Subsets:
          additionalProperties: {$ref: '#/components/schemas/ConfigSubset'}
          type: object
      required: [Kind]
      type: object
    ServiceRouterEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [service-router]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Routes:
          items: {$ref: '#/components/schemas/ConfigRoute'}
          type: array
      required: [Kind]
      type: object
    ServiceSplitterEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [service-splitter]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Splits:
          items: {$ref: '#/components/schemas/ConfigSplit'}
          type: array
      required: [Kind]
      type: object
    ServicemetricsEdge:
      properties:
        ClientErrors:
          description: 4xx responses per second, which include denials
          format: double
          type: [number, "null"]
        Connections:
          description: new connections per second, for the protocol tcp
          format: double
          type: [number, "null"]
        Datacenter: {description: empty for a peer's service, type: string}
        History:
          description: the last 15 minutes, oldest first; empty for an edge
          items: {$ref: '#/components/schemas/ServicemetricsPoint'}
          type: [array, "null"]
        LatencyP50:
          description: in milliseconds; null without requests
          format: double
          type: [number, "null"]
        LatencyP99:
          description: in milliseconds; null without requests
          format: double
          type: [number, "null"]
        Name: {type: string}
        Peer: {type: string}
        Requests:
          description: HTTP responses per second; null without data
          format: double
          type: [number, "null"]
        ServerErrors:
          description: 5xx responses per second
          format: double
          type: [number, "null"]
      type: object
    ServicemetricsPoint:
      properties:
        ClientErrors:
          description: 4xx responses per second, which include denials
          format: double
          type: [number, "null"]
        Connections:
          description: new connections per second, for the protocol tcp
          format: double
          type: [number, "null"]
        Requests:
          description: HTTP responses per second; null without data
          format: double
          type: [number, "null"]
        ServerErrors:
          description: 5xx responses per second
          format: double
          type: [number, "null"]
        Time: {description: in Unix seconds, format: int64, type: integer}
      type: object
    ServicemetricsReport:
      properties:
        Downstreams:
          description: the busiest first
          items: {$ref: '#/components/schemas/ServicemetricsEdge'}
          type: [array, "null"]
        Service:
          anyOf:
            - {$ref: '#/components/schemas/ServicemetricsTraffic'}
            - {type: "null"}
          description: what the service's proxies received; null without data
        Truncated: {description: a list had more than 500 edges, type: boolean}
        Upstreams:
          description: the busiest first
          items: {$ref: '#/components/schemas/ServicemetricsEdge'}
          type: [array, "null"]
      type: object
    ServicemetricsTraffic:
      properties:
        ClientErrors:
          description: 4xx responses per second, which include denials
          format: double
          type: [number, "null"]
        Connections:
          description: new connections per second, for the protocol tcp
          format: double
          type: [number, "null"]
        History:
          description: the last 15 minutes, oldest first; empty for an edge
          items: {$ref: '#/components/schemas/ServicemetricsPoint'}
          type: [array, "null"]
        LatencyP50:
          description: in milliseconds; null without requests
          format: double
          type: [number, "null"]
        LatencyP99:
          description: in milliseconds; null without requests
          format: double
          type: [number, "null"]
        Requests:
          description: HTTP responses per second; null without data
          format: double
          type: [number, "null"]
        ServerErrors:
          description: 5xx responses per second
          format: double
          type: [number, "null"]
      type: object
    Session:
      properties:
        Behavior: {type: string}
        Checks:
          description: legacy field for both node checks and service checks
          items: {type: string}
          type: array
        CreateIndex: {format: int64, type: integer}
        ID: {type: string}
        LockDelay: {format: int64, type: integer}
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Node: {type: string}
        NodeChecks:
          items: {type: string}
          type: [array, "null"]
        ServiceChecks:
          items: {$ref: '#/components/schemas/SessionServiceCheck'}
          type: [array, "null"]
        TTL: {description: as the client sent it; "" means none, type: string}
      type: object
    SessionRequest:
      properties:
        Behavior:
          description: 'what happens to its keys when the session ends: release (the default) or delete'
          type: string
        Checks:
          description: legacy field for both kinds of check
          items: {type: string}
          type: [array, "null"]
        LockDelay:
          anyOf:
            - {type: string}
            - {format: int64, type: integer}
          description: how long its keys cannot be locked after the session ends; at most a minute
          format: go-duration
        Name: {type: string}
        Node: {type: string}
        NodeChecks:
          description: IDs of the node checks whose failure ends the session
          items: {type: string}
          type: [array, "null"]
        ServiceChecks:
          description: service checks whose failure ends the session
          items: {$ref: '#/components/schemas/SessionServiceCheck'}
          type: [array, "null"]
        TTL:
          description: a duration; the session ends unless it is renewed in time
          type: string
      type: object
    SessionServiceCheck:
      properties:
        ID: {type: string}
        Namespace: {type: string}
      type: object
    Summary:
      properties:
        ChecksCritical: {format: int64, type: integer}
        ChecksPassing: {format: int64, type: integer}
        ChecksWarning: {format: int64, type: integer}
        ConnectNative: {type: boolean}
        Datacenter: {description: empty if there are no instances, type: string}
        ExternalSources:
          items: {type: string}
          type: [array, "null"]
        GatewayConfig: {$ref: '#/components/schemas/SummaryGatewayConfig'}
        InstanceCount: {format: int64, type: integer}
        InstanceHealth: {$ref: '#/components/schemas/SummaryInstanceHealth'}
        Kind: {type: string}
        Name: {type: string}
        Nodes:
          description: sorted, each node once
          items: {type: string}
          type: [array, "null"]
        PeerName: {type: string}
        Tags:
          items: {type: string}
          type: [array, "null"]
        TransparentProxy:
          description: the service has sidecar proxies, all registered in transparent mode
          type: boolean
      type: object
    SummaryDetails:
      properties:
        Entries:
          description: instances with their sidecars' checks, or proxies
          items: {$ref: '#/components/schemas/CatalogEntry'}
          type: [array, "null"]
        Health:
          additionalProperties: {format: int64, type: integer}
          description: all instances by status, which includes the checks of their sidecars
          type: [object, "null"]
        Kind: {type: string}
        List:
          description: the requested list, which the remaining fields describe
          type: string
        Matches:
          description: rows after search and status, on all pages
          format: int64
          type: integer
        ProxyCount:
          description: sidecar proxies and terminating gateways in front of the service
          format: int64
          type: integer
        ProxyFor:
          description: the destination, if the service is a sidecar proxy
          type: string
        Sidecar:
          description: the service name of its sidecar proxies
          type: string
        SidecarCount:
          description: sidecar proxies among the instances and proxies
          format: int64
          type: integer
        Statuses:
          additionalProperties: {format: int64, type: integer}
          description: rows after search, by status
          type: [object, "null"]
        SyncedNodes:
          description: the first 500 of its nodes that a Kubernetes sync registered
          items: {type: string}
          type: [array, "null"]
        Tags:
          description: tags, then metadata
          items: {$ref: '#/components/schemas/SummaryTagCount'}
          type: [array, "null"]
        Total:
          description: rows before search and status
          format: int64
          type: integer
        Upstreams:
          description: the distinct upstreams that the sidecar proxies are registered with
          items: {$ref: '#/components/schemas/CatalogUpstream'}
          type: [array, "null"]
      type: object
    SummaryGatewayConfig:
      properties:
        Addresses:
          items: {type: string}
          type: array
        AssociatedServiceCount: {format: int64, type: integer}
      type: object
    SummaryHealthCount:
      properties:
        Critical: {format: int64, type: integer}
        Name: {type: string}
        Passing: {format: int64, type: integer}
        Total: {format: int64, type: integer}
        Warning: {format: int64, type: integer}
      type: object
    SummaryInstanceHealth:
      properties:
        Critical: {format: int64, type: integer}
        Maintenance: {format: int64, type: integer}
        MaintenanceReason: {description: of one instance in maintenance, type: string}
        Passing: {format: int64, type: integer}
        SidecarDrained:
          description: the part of Maintenance in which only a sidecar is drained
          format: int64
          type: integer
        Unchecked: {format: int64, type: integer}
        Warning: {format: int64, type: integer}
      type: object
    SummaryListedNode:
      properties:
        Checks:
          description: the critical and warning checks of the node and its instances
          items: {$ref: '#/components/schemas/CatalogCheck'}
          type: [array, "null"]
        Node:
          anyOf:
            - {$ref: '#/components/schemas/CatalogNode'}
            - {type: "null"}
      type: object
    SummaryListedService:
      properties:
        ChecksCritical: {format: int64, type: integer}
        ChecksPassing: {format: int64, type: integer}
        ChecksWarning: {format: int64, type: integer}
        ConnectNative: {type: boolean}
        ConnectedWithGateway: {type: boolean}
        ConnectedWithProxy: {type: boolean}
        Datacenter: {description: empty if there are no instances, type: string}
        ExternalSources:
          items: {type: string}
          type: [array, "null"]
        GatewayConfig: {$ref: '#/components/schemas/SummaryGatewayConfig'}
        InstanceCount: {format: int64, type: integer}
        InstanceHealth: {$ref: '#/components/schemas/SummaryInstanceHealth'}
        Kind: {type: string}
        Name: {type: string}
        Nodes:
          description: sorted, each node once
          items: {type: string}
          type: [array, "null"]
        PeerName: {type: string}
        Tags:
          items: {type: string}
          type: [array, "null"]
        TransparentProxy:
          description: the service has sidecar proxies, all registered in transparent mode
          type: boolean
      type: object
    SummaryNode:
      properties:
        Address: {type: string}
        Checks:
          items: {$ref: '#/components/schemas/CatalogCheck'}
          type: [array, "null"]
        ID: {type: string}
        Meta:
          additionalProperties: {type: string}
          type: [object, "null"]
        Node: {type: string}
        PeerName: {type: string}
        Services:
          items: {$ref: '#/components/schemas/CatalogInstance'}
          type: [array, "null"]
        TaggedAddresses:
          additionalProperties: {type: string}
          type: [object, "null"]
      type: object
    SummaryNodePage:
      properties:
        Matches:
          description: rows after search and status, on all pages
          format: int64
          type: integer
        Nodes:
          items: {$ref: '#/components/schemas/SummaryListedNode'}
          type: [array, "null"]
        Statuses:
          additionalProperties: {format: int64, type: integer}
          description: rows after search, by status
          type: [object, "null"]
        Total:
          description: rows before search and status
          format: int64
          type: integer
      type: object
    SummaryOverview:
      properties:
        Checks:
          items: {$ref: '#/components/schemas/SummaryHealthCount'}
          type: [array, "null"]
        Nodes:
          items: {$ref: '#/components/schemas/SummaryHealthCount'}
          type: [array, "null"]
        Services:
          items: {$ref: '#/components/schemas/SummaryHealthCount'}
          type: [array, "null"]
      type: object
    SummaryServicePage:
      properties:
        AllKinds:
          description: services before the selection by kind, which Total follows
          format: int64
          type: integer
        Health:
          additionalProperties: {format: int64, type: integer}
          description: those instances by status
          type: [object, "null"]
        InstanceCount:
          description: of the services that Total counts
          format: int64
          type: integer
        Matches:
          description: rows after search and status, on all pages
          format: int64
          type: integer
        Services:
          items: {$ref: '#/components/schemas/SummaryListedService'}
          type: [array, "null"]
        Statuses:
          additionalProperties: {format: int64, type: integer}
          description: rows after search, by status
          type: [object, "null"]
        Total:
          description: rows before search and status
          format: int64
          type: integer
      type: object
    SummaryTagCount:
      properties:
        Instances: {format: int64, type: integer}
        Meta: {type: boolean}
        Value: {description: 'the tag, or KEY=VALUE', type: string}
      type: object
    TcpRouteEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [tcp-route]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Parents:
          items: {$ref: '#/components/schemas/ConfigReference'}
          type: [array, "null"]
        Services:
          items: {$ref: '#/components/schemas/ConfigTCPService'}
          type: [array, "null"]
        Status: {$ref: '#/components/schemas/ConfigStatus'}
      required: [Kind]
      type: object
    TerminatingGatewayEntry:
      properties:
        CreateIndex: {format: int64, type: integer}
        Hash: {format: double, type: number}
        Kind:
          enum: [terminating-gateway]
          type: string
        Meta:
          additionalProperties: {type: string}
          type: object
        ModifyIndex: {format: int64, type: integer}
        Name: {type: string}
        Services:
          items: {$ref: '#/components/schemas/ConfigLinkedService'}
          type: array
      required: [Kind]
      type: object
    TokenFault:
      properties:
        CheckID:
          description: the check, if it has a token of its own
          type: string
        Error:
          description: the denial that its next sync would get
          type: string
        ServiceID: {description: the instance, type: string}
      type: object
    TopBacklog:
      properties:
        Description: {description: of the token, type: string}
        Kind: {description: 'request, watch, agent or write', type: string}
        LongestWaitMs:
          description: how long the oldest request has waited, in milliseconds
          format: int64
          type: integer
        Requests: {format: int64, type: integer}
        Server: {type: string}
        Source: {description: empty for a server's own work, type: string}
        Token: {description: the accessor ID, type: string}
      type: object
    TopReport:
      properties:
        Agents:
          items: {$ref: '#/components/schemas/TopRow'}
          type: [array, "null"]
        KeyPrefixes:
          items: {$ref: '#/components/schemas/TopRow'}
          type: [array, "null"]
        Operations:
          items: {$ref: '#/components/schemas/TopRow'}
          type: [array, "null"]
        Queued:
          description: the callers whose work waits now, most requests first
          items: {$ref: '#/components/schemas/TopBacklog'}
          type: [array, "null"]
        Servers:
          items: {$ref: '#/components/schemas/TopServer'}
          type: [array, "null"]
        Services:
          items: {$ref: '#/components/schemas/TopRow'}
          type: [array, "null"]
        Sources:
          items: {$ref: '#/components/schemas/TopRow'}
          type: [array, "null"]
        Tokens:
          items: {$ref: '#/components/schemas/TopRow'}
          type: [array, "null"]
        Total: {$ref: '#/components/schemas/TopRow'}
        TotalQueued:
          description: requests that wait now, including those beyond the limit of rows
          format: int64
          type: integer
        WindowSeconds: {format: int64, type: integer}
      type: object
    TopRow:
      properties:
        Blocking:
          description: blocking queries and streams that are open now
          format: int64
          type: integer
        Bytes: {description: received and sent, format: int64, type: integer}
        Description: {description: of a token, type: string}
        Name: {description: 'for a token, its accessor ID', type: string}
        Requests: {description: including writes, format: int64, type: integer}
        Writes: {format: int64, type: integer}
      type: object
    TopServer:
      properties:
        Error: {type: string}
        Name: {type: string}
      type: object
    TopologyDecision:
      properties:
        Allowed:
          description: false if L7 permissions decide per request
          type: boolean
        DefaultAllow: {type: boolean}
        ExternalSource: {type: string}
        HasExact:
          description: the deciding intention has no wildcard
          type: boolean
        HasPermissions: {type: boolean}
      type: object
    TopologyEdgeSummary:
      properties:
        ChecksCritical: {format: int64, type: integer}
        ChecksPassing: {format: int64, type: integer}
        ChecksWarning: {format: int64, type: integer}
        ConnectNative: {type: boolean}
        Datacenter: {description: empty if there are no instances, type: string}
        ExternalSources:
          items: {type: string}
          type: [array, "null"]
        GatewayConfig: {$ref: '#/components/schemas/SummaryGatewayConfig'}
        InstanceCount: {format: int64, type: integer}
        InstanceHealth: {$ref: '#/components/schemas/SummaryInstanceHealth'}
        Intention: {$ref: '#/components/schemas/TopologyDecision'}
        Kind: {type: string}
        Name: {type: string}
        Nodes:
          description: sorted, each node once
          items: {type: string}
          type: [array, "null"]
        PeerName: {type: string}
        Source: {type: string}
        Tags:
          items: {type: string}
          type: [array, "null"]
        TransparentProxy:
          description: the service has sidecar proxies, all registered in transparent mode
          type: boolean
      type: object
    TopologySummary:
      properties:
        Downstreams:
          items: {$ref: '#/components/schemas/TopologyEdgeSummary'}
          type: [array, "null"]
        FilteredByACLs: {type: boolean}
        Protocol: {type: string}
        TransparentProxy: {type: boolean}
        Upstreams:
          items: {$ref: '#/components/schemas/TopologyEdgeSummary'}
          type: [array, "null"]
      type: object
    TransparentProxyConfig:
      properties:
        DialedDirectly: {type: boolean}
        OutboundListenerPort: {format: int64, type: integer}
      type: object
    TxnCheckOp:
      properties:
        Check: {$ref: '#/components/schemas/CatalogCheck'}
        Verb: {type: string}
      type: object
    TxnKVOp:
      properties:
        Flags: {format: int64, type: integer}
        Index: {format: int64, type: integer}
        Key: {type: string}
        Session: {type: string}
        TTL: {description: TTL of a written key; "" means none, type: string}
        Value:
          format: byte
          type: [string, "null"]
        Verb: {type: string}
      type: object
    TxnNodeOp:
      properties:
        Node: {$ref: '#/components/schemas/CatalogNode'}
        Verb: {type: string}
      type: object
    TxnOp:
      properties:
        Check:
          anyOf:
            - {$ref: '#/components/schemas/TxnCheckOp'}
            - {type: "null"}
        KV:
          anyOf:
            - {$ref: '#/components/schemas/TxnKVOp'}
            - {type: "null"}
        Node:
          anyOf:
            - {$ref: '#/components/schemas/TxnNodeOp'}
            - {type: "null"}
        Service:
          anyOf:
            - {$ref: '#/components/schemas/TxnServiceOp'}
            - {type: "null"}
        Session:
          anyOf:
            - {$ref: '#/components/schemas/TxnSessionOp'}
            - {type: "null"}
      type: object
    TxnOpError:
      properties:
        OpIndex: {format: int64, type: integer}
        What: {type: string}
      type: object
    TxnReadResponse:
      properties:
        Backend: {format: int64, type: integer}
        ConsistencyLevel: {type: string}
        Errors:
          items: {$ref: '#/components/schemas/TxnOpError'}
          type: [array, "null"]
        Index: {format: int64, type: integer}
        KnownLeader: {type: boolean}
        LastContact: {format: int64, type: integer}
        NotModified: {type: boolean}
        Results:
          items: {$ref: '#/components/schemas/TxnResult'}
          type: [array, "null"]
        ResultsFilteredByACLs: {type: boolean}
      type: object
    TxnResponse:
      properties:
        Errors:
          items: {$ref: '#/components/schemas/TxnOpError'}
          type: [array, "null"]
        Results:
          items: {$ref: '#/components/schemas/TxnResult'}
          type: [array, "null"]
      type: object
    TxnResult:
      properties:
        Check: {$ref: '#/components/schemas/CatalogCheck'}
        KV: {$ref: '#/components/schemas/KVEntry'}
        Node: {$ref: '#/components/schemas/CatalogNode'}
        Service: {$ref: '#/components/schemas/CatalogInstance'}
      type: object
    TxnServiceOp:
      properties:
        Node: {type: string}
        Service: {$ref: '#/components/schemas/CatalogInstance'}
        Verb: {type: string}
      type: object
    TxnSessionOp:
      properties:
        Session: {$ref: '#/components/schemas/Session'}
        Verb: {type: string}
      type: object
    Upstream:
      properties:
        CentrallyConfigured: {type: boolean}
        Config: {additionalProperties: true, type: object}
        Datacenter: {type: string}
        DestinationName: {type: string}
        DestinationNamespace: {type: string}
        DestinationPartition: {type: string}
        DestinationPeer: {type: string}
        DestinationType: {type: string}
        LocalBindAddress: {type: string}
        LocalBindPort: {format: int64, type: integer}
        LocalBindSocketMode: {type: string}
        LocalBindSocketPath: {type: string}
        MeshGateway: {$ref: '#/components/schemas/MeshGatewayConfig'}
      type: object
    UsageResponse:
      properties:
        Backend: {format: int64, type: integer}
        ConsistencyLevel: {type: string}
        FailedDatacenters:
          additionalProperties: {type: string}
          description: the error of each datacenter missing from Usage
          type: object
        Index: {format: int64, type: integer}
        KnownLeader: {type: boolean}
        LastContact: {description: milliseconds, format: int64, type: integer}
        NotModified: {type: boolean}
        ResultsFilteredByACLs: {type: boolean}
        Usage:
          additionalProperties: {$ref: '#/components/schemas/CatalogUsage'}
          type: [object, "null"]
      type: object
    UserEvent:
      properties:
        ID: {description: a UUID, type: string}
        LTime:
          description: Lamport time, set on receipt
          format: int64
          type: integer
        Name: {type: string}
        NodeFilter:
          description: regular expression for node names; "" matches all
          type: string
        Payload:
          format: byte
          type: [string, "null"]
        ServiceFilter: {description: regular expression for service names, type: string}
        TagFilter:
          description: regular expression for the tags of matching services
          type: string
        Version: {format: int64, type: integer}
      type: object
    VerifyReplica:
      properties:
        Build: {description: empty if the server did not respond, type: string}
        Detail:
          description: why it was not compared, or not stopped
          type: string
        Hash:
          description: of all tables; empty if the state was not hashed
          type: string
        ID: {type: string}
        Name: {type: string}
        Status: {type: string}
        Stopped:
          description: the server was told to stop and resync
          type: boolean
        Tables:
          description: that differ
          items: {type: string}
          type: array
        Voter: {type: boolean}
      type: object
    VerifyReport:
      properties:
        Index:
          description: the log index of the compared states
          format: int64
          type: integer
        Servers:
          items: {$ref: '#/components/schemas/VerifyReplica'}
          type: [array, "null"]
        Status:
          description: '"different" if any server differs, "equal" if at least two were compared, or else "not-compared"'
          type: string
        Time:
          format: date-time
          type: [string, "null"]
      type: object
    WanrouteAttempt:
      properties:
        Address: {description: of the first hop, type: string}
        Connected:
          description: the first hop accepted the TCP connection
          type: boolean
        Error: {type: string}
        FailedStep:
          description: '`local-gateway`, `remote-gateway`, `server`, `certificate-name` or `tls`; empty after a success'
          type: string
        Kind:
          description: '`local-gateway`, `remote-gateway`, `primary-gateway` or `direct`'
          type: string
        Node:
          description: the server that was dialed; empty for a join
          type: string
        Time:
          description: when the attempt started
          format: date-time
          type: string
      type: object
    WanrouteDatacenterStatus:
      properties:
        AliveServers: {description: in WAN gossip, format: int64, type: integer}
        Attempts:
          items: {$ref: '#/components/schemas/WanrouteAttempt'}
          type: [array, "null"]
        Datacenter: {type: string}
        Gateways:
          description: the WAN addresses of the gateways that it has reported to expose its servers
          items: {type: string}
          type: [array, "null"]
        Route:
          description: the kind that new connections try first; empty if none has worked, or if gateways are not used
          type: string
      type: object
    WanrouteStatus:
      properties:
        Configured:
          description: connect.enable_mesh_gateway_wan_federation is set
          type: boolean
        Datacenter: {type: string}
        Datacenters:
          items: {$ref: '#/components/schemas/WanrouteDatacenterStatus'}
          type: [array, "null"]
        InEffect: {description: it is also enabled in this datacenter, type: boolean}
        JoinError:
          description: why the last join of the primary failed; empty while one of its servers is alive
          type: string
        JoinRefused:
          description: that join needs an operator, because the primary may be a new cluster
          type: boolean
        LocalGateways:
          description: the addresses of this datacenter's gateways that expose the servers
          items: {type: string}
          type: [array, "null"]
        Node: {type: string}
        PrimaryDatacenter: {type: string}
        PrimaryGateways:
          description: primary_gateways, after cloud discovery
          items: {type: string}
          type: [array, "null"]
        Usable:
          description: the other settings allow it; otherwise a warning at startup says why
          type: boolean
      type: object
  securitySchemes:
    BearerToken: {scheme: bearer, type: http}
    TokenHeader: {in: header, name: X-Consul-Token, type: apiKey}
