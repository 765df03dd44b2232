import { useQuery } from '../../api/useQuery';
import { href, useQueryParam } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Badge, Tags } from '../../components/Badge';
import { matches, Search } from '../../components/Form';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { Table, type Column } from '../../components/Table';
import { describeFailover, queryTitle, type PreparedQuery } from './queries';

const columns: Column<PreparedQuery>[] = [
  {
    title: 'Name',
    cell: (query) => (
      <div class="row">
        <a href={href('queries', query.ID)}>{queryTitle(query)}</a>
        {query.Template.Type && <Badge tone="info">Template</Badge>}
      </div>
    ),
  },
  { title: 'Service', cell: ({ Service }) => Service.Service },
  { title: 'Tags', class: 'wide-only', cell: ({ Service }) => <Tags tags={Service.Tags} /> },
  { title: 'Failover', class: 'wide-only', cell: ({ Service }) => describeFailover(Service.Failover) },
];

export function QueryList() {
  const list = useQuery<PreparedQuery[]>('/v1/query', { blocking: true });
  const [search, setSearch] = useQueryParam('search');
  const shown = (query: PreparedQuery) =>
    search === query.ID || matches(search, queryTitle(query), query.Service.Service, query.Service.Tags);
  return (
    <Page
      title="Prepared queries"
      subtitle="Stored service lookups with filters and datacenter failover"
      actions={
        <IfAllowed to={[['query', 'write-any']]}>
          <a class="button primary" href={href('queries', 'create')}>
            Create query
          </a>
        </IfAllowed>
      }
    >
      <Search label="Search prepared queries" value={search} onChange={setSearch} />
      <QueryState query={list}>
        {(queries) => (
          <Table
            label="Prepared queries"
            columns={columns}
            rowKey={({ ID }) => ID}
            rows={queries.filter(shown).sort((a, b) => a.Name.localeCompare(b.Name))}
            empty={
              queries.length ? (
                <Empty title="No matching prepared queries">Search by name, ID, service or tag.</Empty>
              ) : (
                <Empty title="No prepared queries">Create one to give a filtered service lookup its own DNS name.</Empty>
              )
            }
          />
        )}
      </QueryState>
    </Page>
  );
}
