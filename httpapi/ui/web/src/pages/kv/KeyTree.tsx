import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { useQueryParam } from '../../app/router';
import { usePrivateSearch } from '../../app/searches';
import { IfAllowed } from '../../auth/IfAllowed';
import { Badge } from '../../components/Badge';
import { Search } from '../../components/Form';
import { formatBytes, formatTime } from '../../components/format';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { Table, type Column } from '../../components/Table';
import { confirmDeleteFolder, confirmDeleteKey } from './deletion';
import { Author } from './history/columns';
import { folderHref, keyHref } from './paths';
import { SearchResults } from './SearchResults';
import { mangledNameError, mayBeMangled, readEntry } from './store';
import { parseOrder, type Order, type TreeRow } from './tree';
import { useSearch } from './useSearch';
import { useTree } from './useTree';

function RowName({ row, open, onToggle }: { row: TreeRow; open: boolean; onToggle: () => void }) {
  return (
    <div class="kv-node" style={{ '--depth': row.depth }}>
      {row.isFolder ? (
        <button class="kv-toggle" aria-label={`Contents of ${row.Key}`} aria-expanded={open} onClick={onToggle} />
      ) : (
        <span />
      )}
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <path d={row.isFolder ? 'M1.5 3h4.5l1.5 2h7v8h-13z' : 'M3.5 1.5h6l3 3v10h-9zM6 8h4M6 11h4'} />
      </svg>
      <a class="kv-name" href={row.isFolder ? folderHref(row.Key) : keyHref(row.Key)}>
        {row.label || '(value of this folder)'}
      </a>
    </div>
  );
}

/** Each is shown only if a listed key has the field. */
const detailColumns: (Column<TreeRow> & { field: keyof TreeRow; by: Order['by'] })[] = [
  { title: 'Size', field: 'Size', by: 'size', class: 'end kv-fact', cell: ({ Size }) => Size !== undefined && formatBytes(Size) },
  {
    title: 'Lock',
    field: 'Session',
    by: 'lock',
    class: 'wide-only',
    cell: ({ Session }) => Session && <Badge tone="warning">Locked</Badge>,
  },
  { title: 'TTL', field: 'TTL', by: 'ttl', class: 'wide-only', cell: ({ TTL }) => TTL },
  {
    title: 'Last change',
    field: 'Time',
    by: 'changed',
    class: 'wide-only kv-fact',
    cell: ({ Time, Note }) => Time && <span title={Note}>{formatTime(Time)}</span>,
  },
  { title: 'Author', field: 'AccessorID', by: 'author', class: 'wide-only', cell: (row) => row.Time && <Author {...row} /> },
];

export function KeyTree({ folder }: { folder: string }) {
  const [text, setText] = usePrivateSearch();
  const [sort, setSort] = useQueryParam('sort');
  const [expanded, setExpanded] = useState<string[]>([]);
  // Consul servers can neither describe nor search keys.
  const [namesOnly, setNamesOnly] = useState(false);
  const { run, error } = useAction();
  const tree = useTree(folder, { filter: namesOnly ? text : '', expanded, sort, namesOnly });
  const search = useSearch(folder, namesOnly ? '' : text);
  if (!namesOnly && [tree.error?.status, search.error?.status].some((status) => status === 404 || status === 501)) {
    setNamesOnly(true);
    tree.error = search.error = undefined;
  }

  const toggle = (path: string) =>
    setExpanded(expanded.includes(path) ? expanded.filter((p) => !p.startsWith(path)) : [...expanded, path]);
  function sortBy(by: Order['by']): Column<TreeRow>['sort'] {
    const order = parseOrder(sort);
    if (order.by !== by) return { onClick: () => setSort(by === 'name' || by === 'author' ? by : `-${by}`) };
    return { order: order.descending ? 'descending' : 'ascending', onClick: () => setSort(order.descending ? by : `-${by}`) };
  }
  async function removeKey(key: string) {
    const entry = await readEntry(key);
    if (!entry && mayBeMangled(key)) throw mangledNameError(key);
    if (!entry || (await confirmDeleteKey(entry))) search.drop(key);
  }
  const deleteButton = (path: string, isFolder?: boolean) => (
    <IfAllowed to={[['key', isFolder ? 'write-prefix' : 'write', path]]}>
      <button
        class="small"
        aria-label={`Delete ${path}`}
        onClick={() => run(() => (isFolder ? confirmDeleteFolder(path) : removeKey(path)))}
      >
        Delete
      </button>
    </IfAllowed>
  );
  const table = (rows: TreeRow[]) => (
    <Table
      label="Keys"
      rows={rows}
      rowKey={({ Key, depth }) => `${depth}:${Key}`}
      empty={
        text ? (
          <Empty title="No key matches the search" />
        ) : (
          <Empty title="No keys here">
            Create a key, import a file, or roll back this folder to restore deleted keys. Only keys that you may read are listed.
          </Empty>
        )
      }
      columns={[
        {
          title: 'Name',
          sort: sortBy('name'),
          cell: (row) => <RowName row={row} open={expanded.includes(row.Key)} onToggle={() => toggle(row.Key)} />,
        },
        ...detailColumns
          .filter(({ field }) => rows.some((row) => !row.isFolder && (row[field] ?? '') !== ''))
          .map((column) => ({ ...column, sort: sortBy(column.by) })),
        { title: 'Actions', class: 'end kv-actions', cell: (row) => deleteButton(row.Key, row.isFolder) },
      ]}
    />
  );
  return (
    <>
      <Search
        label={`Search ${namesOnly ? 'names' : 'names and values'} in this folder and its subfolders`}
        value={text}
        onChange={setText}
      />
      <ErrorNotice error={error} />
      {text && !namesOnly ? (
        <SearchResults folder={folder} text={text} search={search} actions={deleteButton} />
      ) : (
        <QueryState query={tree}>{table}</QueryState>
      )}
    </>
  );
}
