import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { useQueryParam } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Search } from '../../components/Form';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { Table } from '../../components/Table';
import { confirmDeleteFolder, confirmDeleteKey } from './deletion';
import { folderHref, keyHref } from './paths';
import { readEntry } from './store';
import type { TreeRow } from './tree';
import { useTree } from './useTree';

async function remove({ path, isFolder }: TreeRow) {
  if (isFolder) return confirmDeleteFolder(path);
  const entry = await readEntry(path);
  return entry && confirmDeleteKey(entry);
}

function RowName({ row, open, onToggle }: { row: TreeRow; open: boolean; onToggle: () => void }) {
  return (
    <div class="kv-node" style={{ '--depth': row.depth }}>
      {row.isFolder ? (
        <button class="kv-toggle" aria-label={`Contents of ${row.path}`} aria-expanded={open} onClick={onToggle} />
      ) : (
        <span />
      )}
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <path d={row.isFolder ? 'M1.5 3h4.5l1.5 2h7v8h-13z' : 'M3.5 1.5h6l3 3v10h-9zM6 8h4M6 11h4'} />
      </svg>
      <a class="kv-name" href={row.isFolder ? folderHref(row.path) : keyHref(row.path)}>
        {row.label || '(value of this folder)'}
      </a>
    </div>
  );
}

export function KeyTree({ folder }: { folder: string }) {
  const [search, setSearch] = useQueryParam('filter');
  const [expanded, setExpanded] = useState<string[]>([]);
  const { run, error } = useAction();
  const query = useTree(folder, search, expanded);
  const toggle = (path: string) =>
    setExpanded(expanded.includes(path) ? expanded.filter((p) => !p.startsWith(path)) : [...expanded, path]);
  return (
    <>
      <Search label="Search this folder and its subfolders" value={search} onChange={setSearch} />
      <ErrorNotice error={error} />
      <QueryState query={query}>
        {(rows) => (
          <Table
            label="Keys"
            rows={rows}
            rowKey={({ path, depth }) => `${depth}:${path}`}
            empty={
              search ? (
                <Empty title="No key matches the search" />
              ) : (
                <Empty title="No keys here">Create a key or import a file. Only keys that you may read are listed.</Empty>
              )
            }
            columns={[
              {
                title: 'Name',
                cell: (row) => <RowName row={row} open={expanded.includes(row.path)} onToggle={() => toggle(row.path)} />,
              },
              {
                title: 'Actions',
                class: 'end kv-actions',
                cell: (row) => (
                  <IfAllowed to={[['key', row.isFolder ? 'write-prefix' : 'write', row.path]]}>
                    <button class="small" aria-label={`Delete ${row.path}`} onClick={() => run(() => remove(row))}>
                      Delete
                    </button>
                  </IfAllowed>
                ),
              },
            ]}
          />
        )}
      </QueryState>
    </>
  );
}
