import { useState } from 'preact/hooks';
import { useQuery } from '../../../api/useQuery';
import { useQueryParam } from '../../../app/router';
import { IfAllowed } from '../../../auth/IfAllowed';
import { matches, Search } from '../../../components/Form';
import { Card } from '../../../components/Page';
import { Empty, QueryState } from '../../../components/States';
import { Table } from '../../../components/Table';
import { historyHref, keyHref } from '../paths';
import { historyPath, type Revision } from './api';
import { changeCell, revisionColumns, timeCell } from './columns';
import { undoOf, type Undo } from './deletions';
import { Settings } from './Settings';
import { UndoDialog } from './UndoDialog';

export function FolderHistory({ folder }: { folder: string }) {
  const query = useQuery<Revision[]>(historyPath('deleted', folder), { blocking: true });
  const [search, setSearch] = useQueryParam('filter');
  const [undoing, setUndoing] = useState<Undo>();
  return (
    <>
      <Settings folder={folder} />
      <Card title="Deleted keys">
        <Search label="Search deleted keys" value={search} onChange={setSearch} />
        <QueryState query={query}>
          {(deletions) => (
            <Table
              label="Deletions"
              rows={deletions.filter(({ Key }) => matches(search, Key))}
              rowKey={({ Key }) => Key}
              empty={
                <Empty title={search ? 'No deleted key matches the search' : 'No deleted keys'}>
                  Keys that are deleted while history is on can be restored from here.
                </Empty>
              }
              columns={[
                {
                  title: 'Key',
                  cell: (deletion) => (
                    <>
                      <a class="kv-name" href={historyHref(keyHref(deletion.Key))}>
                        {deletion.Key}
                      </a>
                      <div class="narrow-only">
                        {changeCell(deletion)} {timeCell(deletion)}
                      </div>
                    </>
                  ),
                },
                ...revisionColumns.map((column) => ({ ...column, class: column.class ?? 'wide-only' })),
                {
                  title: 'Actions',
                  class: 'end',
                  cell: (deletion) => (
                    <IfAllowed to={[['key', 'write', deletion.Key]]}>
                      <button
                        class="small"
                        aria-label={`Undo the deletion of ${deletion.Key}`}
                        onClick={() => setUndoing(undoOf(deletion, deletions))}
                      >
                        Undo
                      </button>
                    </IfAllowed>
                  ),
                },
              ]}
            />
          )}
        </QueryState>
      </Card>
      {undoing && <UndoDialog undo={undoing} onClose={() => setUndoing(undefined)} />}
    </>
  );
}
