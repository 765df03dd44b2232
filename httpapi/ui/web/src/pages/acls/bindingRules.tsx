import { useQuery } from '../../api/useQuery';
import { href, route } from '../../app/router';
import { Select, TextField } from '../../components/Form';
import { DescriptionField } from './fields';
import { itemHref, type FieldsProps, type Kind } from './kind';
import type { BindingRule, Link } from './types';

const bindTypes: [string, string][] = [
  ['role', 'Role'],
  ['policy', 'Policy'],
  ['service', 'Service identity'],
  ['node', 'Node identity'],
  ['templated-policy', 'Templated policy'],
];

const lists: Record<string, string> = { role: '/v1/acl/roles', policy: '/v1/acl/policies' };

/** The servers accept any name, because its role or policy may be created later. */
function useBindWarning({ BindType, BindName }: BindingRule) {
  const { data } = useQuery<Link[]>(lists[BindType] ?? null);
  if (!data || !BindName || BindName.includes('${')) return undefined;
  const exists = data.some(({ Name }) => Name.toLowerCase() === BindName.toLowerCase());
  return !exists && `No ${BindType} is named ${BindName}. This rule grants nothing until there is one.`;
}

function Fields({ draft, update, creating }: FieldsProps<BindingRule>) {
  const bindWarning = useBindWarning(draft);
  return (
    <>
      <div class="grid">
        <TextField
          label="Auth method"
          refusal="cannot find auth method"
          required
          disabled={!creating}
          value={draft.AuthMethod}
          onChange={(AuthMethod) => update({ AuthMethod })}
        />
        <DescriptionField draft={draft} update={update} />
      </div>
      <TextField
        label="Selector"
        refusal={/Selector/}
        hint={'For example: "ops" in list.groups. An empty selector matches every login.'}
        value={draft.Selector}
        onChange={(Selector) => update({ Selector })}
      />
      <div class="grid">
        <Select
          label="Bind type"
          options={bindTypes}
          value={draft.BindType}
          onChange={(BindType) => update({ BindType, BindVars: undefined })}
        />
        <TextField
          label="Bind name"
          refusal={/BindName/}
          warning={bindWarning}
          required
          hint="May use mapped claims, such as ${value.team}."
          value={draft.BindName}
          onChange={(BindName) => update({ BindName })}
        />
        {draft.BindType === 'templated-policy' && (
          <TextField
            label="Name variable"
            value={draft.BindVars?.name ?? ''}
            onChange={(name) => update({ BindVars: name ? { name } : undefined })}
          />
        )}
      </div>
    </>
  );
}

export const bindingRules: Kind<BindingRule> = {
  noun: 'binding rule',
  title: 'Binding rules',
  singular: 'binding-rule',
  plural: 'binding-rules',
  purpose: 'A login succeeds only if a binding rule grants it a role, policy or identity.',
  deleteWarning: 'New logins will not get these permissions. Existing tokens keep them.',
  id: (item) => item.ID,
  name: (item) => item.BindName,
  searchText: (item) => [item.BindType, item.Selector],
  columns: [
    { title: 'Bind type', cell: (item) => item.BindType },
    { title: 'Selector', cell: (item) => (item.Selector ? <code>{item.Selector}</code> : 'Every login') },
  ],
  scope: () => 'datacenter',
  blank: () => ({ ID: '', AuthMethod: route.peek().query.get('method') ?? '', Selector: '', BindType: 'role', BindName: '' }),
  clone: (item) => ({ ...item, ID: '' }),
  parent: ({ AuthMethod: name }) =>
    name ? { title: name, href: itemHref('auth-methods', name) } : { title: 'Auth methods', href: href('acls', 'auth-methods') },
  Fields,
};
