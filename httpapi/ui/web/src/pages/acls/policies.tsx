import { route } from '../../app/router';
import { TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { Editor } from '../../editor/Editor';
import { DatacentersField, DescriptionField } from './fields';
import { ItemList } from './ItemList';
import type { FieldsProps, Kind } from './kind';
import { roles } from './roles';
import { tokens } from './tokens';
import type { Policy } from './types';

const isBuiltIn = (item: Policy) => item.ID.startsWith('00000000-0000-0000-0000-0000000000');

function Fields({ draft, update, readOnly }: FieldsProps<Policy>) {
  const builtIn = isBuiltIn(draft);
  return (
    <>
      <div class="grid">
        <TextField label="Name" required value={draft.Name} onChange={(Name) => update({ Name })} />
        <DescriptionField draft={draft} update={update} />
        <DatacentersField value={draft.Datacenters} disabled={builtIn} onChange={(Datacenters) => update({ Datacenters })} />
      </div>
      <div class="field">
        <strong>Rules</strong>
        <Editor
          label="Rules"
          language={/^\s*\{/.test(draft.Rules) ? 'json' : 'hcl'}
          readOnly={readOnly || builtIn}
          value={draft.Rules}
          onChange={(Rules) => update({ Rules })}
        />
        <small>
          {builtIn
            ? 'The rules of a built-in policy cannot be changed.'
            : 'HCL or JSON, for example: key_prefix "app/" { policy = "read" }. Misspelled rules are ignored: "lictor acl policy read" warns of them.'}
        </small>
      </div>
    </>
  );
}

function Related({ item }: { item: Policy }) {
  return (
    <>
      <Card title="Tokens with this policy">
        <ItemList
          kind={tokens}
          params={{ policy: item.ID }}
          emptyText="Tokens that get the policy through a role are listed on the role's page."
        />
      </Card>
      <Card title="Roles with this policy">
        <ItemList kind={roles} params={{ policy: item.ID }} emptyText="Attach the policy on a role's page." />
      </Card>
    </>
  );
}

export const policies: Kind<Policy> = {
  noun: 'policy',
  title: 'Policies',
  singular: 'policy',
  plural: 'policies',
  purpose: 'A policy is a set of rules that allow or deny access.',
  deleteWarning: 'Its rules, including deny rules, will no longer apply to the tokens and roles that use it.',
  id: (item) => item.ID,
  name: (item) => item.Name,
  searchText: (item) => item.Datacenters ?? [],
  columns: [
    { title: 'Type', class: 'wide-only', cell: (item) => (isBuiltIn(item) ? 'Built-in' : 'Custom') },
    { title: 'Datacenters', cell: (item) => item.Datacenters?.join(', ') || 'All' },
  ],
  scope: () => 'global',
  blank: () => ({ ID: '', Name: '', Rules: route.peek().query.get('rules') ?? '' }),
  clone: (item) => ({ ...item, ID: '', Name: `${item.Name.replace('builtin/', '')}-copy` }),
  undeletable: isBuiltIn,
  Fields,
  Related,
};
