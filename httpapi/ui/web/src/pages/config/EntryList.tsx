import { href, useQueryParam } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Tags } from '../../components/Badge';
import { matches, Search, Select } from '../../components/Form';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { Table, type Column } from '../../components/Table';
import { createPermissions, nameOf, writePermission, type Entry } from './entries';
import { kinds } from './kinds';
import { useEntries } from './useEntries';

const metadata = (entry: Entry) => Object.entries(entry.Meta ?? {}).map((pair) => pair.join('='));

const columns: Column<Entry>[] = [
  { title: 'Name', cell: (entry) => <a href={href('config', entry.Kind, nameOf(entry))}>{nameOf(entry)}</a> },
  { title: 'Kind', cell: (entry) => entry.Kind },
  { title: 'Metadata', class: 'wide-only', cell: (entry) => <Tags tags={metadata(entry)} /> },
  { title: 'Modify index', class: 'end wide-only', cell: (entry) => entry.ModifyIndex },
];

const kindOptions = ['', ...kinds.keys()].sort().map((kind): [string, string] => [kind, kind || 'All kinds']);

export function EntryList() {
  const [search, setSearch] = useQueryParam('search');
  const [kind, setKind] = useQueryParam('kind');
  const query = useEntries(kind);
  return (
    <Page
      title="Config entries"
      subtitle="Service mesh settings, shared by all datacenters"
      actions={
        <IfAllowed any to={kind ? [writePermission(kind)] : createPermissions}>
          <a class="button primary" href={href('config', 'create', kind)}>
            Create entry
          </a>
        </IfAllowed>
      }
    >
      <div class="row">
        <Search label="Search config entries" value={search} onChange={setSearch} />
        <Select compact label="Kind" value={kind} onChange={setKind} options={kindOptions} />
      </div>
      <QueryState query={query}>
        {(entries) => (
          <Table
            label="Config entries"
            columns={columns}
            rowKey={(entry) => `${entry.Kind}/${nameOf(entry)}`}
            rows={entries.filter((entry) => matches(search, entry.Kind, entry.Name, metadata(entry)))}
            empty={
              search || kind ? (
                <Empty title="No matching config entries">Change the search or the kind.</Empty>
              ) : (
                <Empty title="No config entries">
                  Create one from a template, or run <code>lictor config write</code>.
                </Empty>
              )
            }
          />
        )}
      </QueryState>
    </Page>
  );
}
