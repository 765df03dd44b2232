import { useState } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { href, useQueryParam } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Badge } from '../../components/Badge';
import { matches, Search, Select } from '../../components/Form';
import { count } from '../../components/format';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { Table, type Column } from '../../components/Table';
import { CheckDialog } from './CheckDialog';
import {
  findDeciding,
  intentionsPath,
  intentionTitle,
  serviceTitle,
  slug,
  sourceTitle,
  type Intention,
  type Rule,
} from './intentions';

function RuleBadge({ rule }: { rule: Rule }) {
  if (rule.Permissions) return <Badge tone="info">{count(rule.Permissions.length, 'L7 permission')}</Badge>;
  return rule.Action === 'allow' ? <Badge tone="passing">Allow</Badge> : <Badge tone="critical">Deny</Badge>;
}

/** Unless there is a "* → *" intention, checking that pair returns the servers' default policy. */
function DefaultPolicy({ catchAll }: { catchAll?: Intention }) {
  const { data } = useQuery<{ Allowed: boolean }>(catchAll ? null : `${intentionsPath}/check`, {
    params: { source: '*', destination: '*' },
  });
  if (catchAll)
    return (
      <>
        Default, set by a wildcard intention: <RuleBadge rule={catchAll} />
      </>
    );
  return (
    data && (
      <>
        Default when no intention matches: <RuleBadge rule={{ Action: data.Allowed ? 'allow' : 'deny' }} />
      </>
    )
  );
}

const columns: Column<Intention>[] = [
  {
    title: 'Source',
    cell: (i) => (
      <a href={href('intentions', slug(i))} aria-label={intentionTitle(i)}>
        {sourceTitle(i)}
      </a>
    ),
  },
  { title: 'Action', cell: (i) => <RuleBadge rule={i} /> },
  { title: 'Destination', cell: (i) => serviceTitle(i.DestinationName) },
  { title: 'Description', class: 'wide-only muted', cell: (i) => i.Description },
  { title: 'Precedence', class: 'wide-only end', cell: (i) => i.Precedence },
];

export function IntentionList() {
  const query = useQuery<Intention[]>(intentionsPath, { blocking: true });
  const [search, setSearch] = useQueryParam('search');
  const [action, setAction] = useQueryParam('action');
  const [checking, setChecking] = useState(false);
  const shown = (i: Intention) => (!action || action === (i.Action ?? 'l7')) && matches(search, intentionTitle(i), i.Description);
  return (
    <Page
      title="Intentions"
      subtitle={query.data && <DefaultPolicy catchAll={findDeciding(query.data, '*', '*')} />}
      actions={
        <>
          <button onClick={() => setChecking(true)}>Check a connection</button>
          <IfAllowed to={[['intention', 'write-any']]}>
            <a class="button primary" href={href('intentions', 'create')}>
              Create intention
            </a>
          </IfAllowed>
        </>
      }
    >
      <div class="row">
        <Search label="Search intentions" value={search} onChange={setSearch} />
        <Select
          compact
          label="Action"
          value={action}
          onChange={setAction}
          options={[
            ['', 'All actions'],
            ['allow', 'Allow'],
            ['deny', 'Deny'],
            ['l7', 'L7 permissions'],
          ]}
        />
      </div>
      <QueryState query={query}>
        {(intentions) => (
          <Table
            label="Intentions"
            columns={columns}
            rows={intentions.filter(shown)}
            rowKey={slug}
            empty={
              intentions.length ? (
                <Empty title="No matching intentions">
                  Change the search or the action. Wildcard intentions may still apply.
                </Empty>
              ) : (
                <Empty title="No intentions">Create one to allow or deny connections between two services.</Empty>
              )
            }
          />
        )}
      </QueryState>
      {checking && <CheckDialog intentions={query.data ?? []} onClose={() => setChecking(false)} />}
    </Page>
  );
}
