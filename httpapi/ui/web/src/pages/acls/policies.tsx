import { useQuery } from '../../api/useQuery';
import { route } from '../../app/router';
import { settings } from '../../app/settings';
import { TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { RefusalNotice, useRefusal } from '../../components/Refusal';
import { Warnings } from '../../components/Warnings';
import { Editor } from '../../editor/Editor';
import { DatacentersField, DescriptionField } from './fields';
import { ItemList } from './ItemList';
import { itemPath, type FieldsProps, type Kind } from './kind';
import { roles } from './roles';
import { tokens } from './tokens';
import type { Policy } from './types';

const isBuiltIn = (item: Policy) => item.ID.startsWith('00000000-0000-0000-0000-0000000000');

/** Lists the stored rules that are invalid or have no effect, as the CLI does. */
function RuleWarnings({ id }: { id: string }) {
  const { data } = useQuery<{ Warnings?: string[] } | null>(itemPath('policy', id), {
    // A policy is written in the primary datacenter, and reaches the others later.
    params: { warnings: true, dc: settings.PrimaryDatacenter },
    optional: true,
    stopIfDenied: true,
  });
  return <Warnings title="The saved rules need review" warnings={data?.Warnings} />;
}

function Fields({ draft, update, readOnly }: FieldsProps<Policy>) {
  const builtIn = isBuiltIn(draft);
  const refusal = useRefusal(
    /^Failed to parse ACL rules|^Invalid [\w ]+ policy:|^Invalid Policy: (?!(no|invalid|A Policy with) Name)/,
  );
  return (
    <>
      <div class="grid">
        <TextField
          label="Name"
          refusal={/invalid Name|with Name/i}
          required
          value={draft.Name}
          onChange={(Name) => update({ Name })}
        />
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
            : 'HCL or JSON, for example: key_prefix "app/" { policy = "read" }.'}
        </small>
        <RefusalNotice refusal={refusal} />
        {draft.ID && <RuleWarnings key={draft.Hash} id={draft.ID} />}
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
  applySubject: (item) => ({ policy: item.Name }),
  Fields,
  Related,
};
