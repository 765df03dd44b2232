import { Tags } from '../../components/Badge';
import type { Column } from '../../components/Table';
import type { Grants } from './types';

export const grantNames = ({
  Policies = [],
  Roles = [],
  ServiceIdentities = [],
  NodeIdentities = [],
  TemplatedPolicies = [],
}: Grants) => [
  ...Policies.map((policy) => policy.Name),
  ...Roles.map((role) => `role: ${role.Name}`),
  ...ServiceIdentities.map((identity) => `service: ${identity.ServiceName}`),
  ...NodeIdentities.map((identity) => `node: ${identity.NodeName}`),
  ...TemplatedPolicies.map((policy) => [policy.TemplateName, policy.TemplateVariables?.name].filter(Boolean).join(': ')),
];

export const grantsColumn: Column<Grants> = {
  title: 'Permissions',
  cell: (grants) => (grantNames(grants).length ? <Tags tags={grantNames(grants)} /> : <span class="muted">None</span>),
};
