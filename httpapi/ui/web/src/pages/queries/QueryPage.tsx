import { send } from '../../api/client';
import { useAction } from '../../api/useAction';
import { useQuery } from '../../api/useQuery';
import { href, navigate, route } from '../../app/router';
import { settings } from '../../app/settings';
import { IfAllowed } from '../../auth/IfAllowed';
import { metaTerms } from '../../catalog/names';
import { Tags } from '../../components/Badge';
import { CopyButton } from '../../components/CopyButton';
import { confirmAction } from '../../components/Dialog';
import { Card, Facts, Page } from '../../components/Page';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { toast } from '../../components/Toast';
import { Execute } from './Execute';
import { breadcrumbs, describeFailover, queryPath, queryTitle, writePermissions, type PreparedQuery } from './queries';
import { QueryForm } from './QueryForm';

async function remove(query: PreparedQuery) {
  const detail = `DNS and HTTP lookups can then no longer use ${queryTitle(query)}.`;
  if (!(await confirmAction({ title: 'Delete prepared query?', detail, action: 'Delete' }))) return;
  await send(queryPath(query.ID), { method: 'DELETE' });
  toast('Prepared query deleted');
  navigate(href('queries'));
}

const list = (items?: string[] | null) => Boolean(items?.length) && <Tags tags={items} />;

function Definition({ query }: { query: PreparedQuery }) {
  const { Service } = query;
  const dnsName = `${query.Template.Type ? `${query.Name}*` : query.Name || query.ID}.query.${route.value.dc}.${settings.Domain}`;
  return (
    <Card>
      <Facts
        facts={[
          ['Service', Service.Service],
          ['Tags', list(Service.Tags)],
          ['Service metadata', list(metaTerms(Service.ServiceMeta ?? null))],
          ['Node metadata', list(metaTerms(Service.NodeMeta ?? null))],
          ['Ignored checks', list(Service.IgnoreCheckIDs)],
          ['Instances', Service.Connect && 'Mesh-capable only'],
          ['Regular expression', query.Template.Type && query.Template.Regexp && <code>{query.Template.Regexp}</code>],
          ['Empty tags', query.Template.Type && query.Template.RemoveEmptyTags && 'Removed'],
          ['Health', Service.OnlyPassing ? 'Passing only' : 'Passing or warning'],
          ['Near', Service.Near],
          ['Failover', describeFailover(Service.Failover)],
          ['Runs with', settings.ACLs && (query.Token ? 'A stored token' : "The caller's token")],
          ['Session', query.Session],
          [
            'DNS name',
            <span class="row">
              <code>{dnsName}</code>
              <CopyButton label="DNS name" text={dnsName} />
            </span>,
          ],
          ['DNS TTL', query.DNS.TTL],
          ['ID', <code>{query.ID}</code>],
        ]}
      />
    </Card>
  );
}

export function QueryPage({ id, editing }: { id: string; editing: boolean }) {
  const result = useQuery<PreparedQuery[] | null>(queryPath(id), { optional: true, blocking: !editing });
  const query = result.data?.[0];
  const { run, error } = useAction();
  return (
    <Page
      title={query ? queryTitle(query) : 'Prepared query'}
      breadcrumbs={breadcrumbs()}
      actions={
        query &&
        !editing && (
          <IfAllowed to={writePermissions(query)}>
            <a class="button" href={href('queries', id, 'edit')}>
              Edit
            </a>
            <button class="danger" onClick={() => run(() => remove(query))}>
              Delete
            </button>
          </IfAllowed>
        )
      }
    >
      <ErrorNotice error={error} />
      <QueryState query={result}>
        {() => {
          if (!query) return <Empty title="Prepared query not found">It was deleted, or its session has ended.</Empty>;
          if (editing) return <QueryForm initial={query} />;
          return (
            <>
              <Definition query={query} />
              <Execute key={query.ModifyIndex} query={query} />
            </>
          );
        }}
      </QueryState>
    </Page>
  );
}
