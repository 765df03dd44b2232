export interface Item {
  Description?: string;
  Hash?: string;
  ModifyIndex?: number;
}

export interface Link {
  ID: string;
  Name: string;
}

export interface TemplatedPolicy {
  TemplateName: string;
  TemplateVariables?: { name: string };
  Datacenters?: string[];
}

export interface Grants {
  Policies?: Link[];
  Roles?: Link[];
  ServiceIdentities?: { ServiceName: string; Datacenters?: string[] }[];
  NodeIdentities?: { NodeName: string; Datacenter: string }[];
  TemplatedPolicies?: TemplatedPolicy[];
}

export interface Token extends Item, Grants {
  AccessorID: string;
  SecretID: string;
  Local: boolean;
  AuthMethod?: string;
  CreateTime?: string;
  ExpirationTime?: string;
  ExpirationTTL?: string;
}

export interface Policy extends Item, Link {
  Rules: string;
  Datacenters?: string[] | null;
}

export interface Role extends Item, Link, Grants {}

export interface AuthMethod extends Item {
  Name: string;
  Type: string;
  DisplayName?: string;
  MaxTokenTTL?: string;
  TokenLocality?: string;
  /** JSON text once the user has edited it. */
  Config: object | string;
}

export interface BindingRule extends Item {
  ID: string;
  AuthMethod: string;
  Selector: string;
  BindType: string;
  BindName: string;
  BindVars?: { name: string };
}
