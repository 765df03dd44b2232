import { TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { DescriptionField } from './fields';
import { grantNames, grantsColumn } from './grants';
import { IdentityFields } from './IdentityFields';
import { ItemList } from './ItemList';
import type { FieldsProps, Kind } from './kind';
import { LinkPicker } from './LinkPicker';
import { tokens } from './tokens';
import type { Role } from './types';

function Fields({ draft, update }: FieldsProps<Role>) {
  return (
    <>
      <div class="grid">
        <TextField
          label="Name"
          refusal={/^Invalid Role: .*Name/}
          required
          value={draft.Name}
          onChange={(Name) => update({ Name })}
        />
        <DescriptionField draft={draft} update={update} />
      </div>
      <LinkPicker title="Policies" links={draft.Policies} onChange={(Policies) => update({ Policies })} />
      <IdentityFields draft={draft} update={update} />
    </>
  );
}

function Related({ item }: { item: Role }) {
  return (
    <Card title="Tokens with this role">
      <ItemList kind={tokens} params={{ role: item.ID }} emptyText="Assign the role on a token's page or with a binding rule." />
    </Card>
  );
}

export const roles: Kind<Role> = {
  noun: 'role',
  title: 'Roles',
  singular: 'role',
  plural: 'roles',
  purpose: 'A role is a set of policies and identities that many tokens can share.',
  deleteWarning: 'Tokens with this role will lose its permissions.',
  id: (item) => item.ID,
  name: (item) => item.Name,
  searchText: grantNames,
  columns: [grantsColumn],
  scope: () => 'global',
  blank: () => ({ ID: '', Name: '' }),
  clone: (item) => ({ ...item, ID: '', Name: `${item.Name}-copy` }),
  Fields,
  Related,
};
