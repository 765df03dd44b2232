import { useMemo, useState } from 'preact/hooks';
import { useAction } from '../../../api/useAction';
import { useInterruptionNotice } from '../../../app/InterruptedWrite';
import { useUnsavedGuard } from '../../../app/router';
import { Managed } from '../../../apply/Managed';
import { Badge } from '../../../components/Badge';
import { Dialog } from '../../../components/Dialog';
import { count } from '../../../components/format';
import { Card } from '../../../components/Page';
import { ErrorNotice } from '../../../components/States';
import { Table } from '../../../components/Table';
import { toast } from '../../../components/Toast';
import { AtomicityNotice } from '../AtomicityNotice';
import { ContentDiff } from '../ContentDiff';
import { NoteField } from '../history/NoteField';
import { applyBatches, batchWrites, isAtomic } from '../plan';
import { useCloseSignal } from '../useCloseSignal';
import { kindOf, promotion, type Difference } from './differences';

const results = {
  create: { title: 'Create', tone: 'passing' },
  update: { title: 'Overwrite', tone: 'warning' },
  delete: { title: 'Delete', tone: 'critical' },
} as const;

interface Props {
  folder: string;
  differences: Difference[];
  onClose: (attempted: boolean) => void;
}

export function PromoteDialog({ folder, differences: initial, onClose }: Props) {
  const [differences] = useState(initial);
  const [note, setNote] = useState('');
  const [shown, setShown] = useState(differences[0]);
  const { run, busy, error } = useAction();
  const closed = useCloseSignal();
  const batches = useMemo(
    () => batchWrites(differences.map((difference) => promotion(difference, folder))),
    [differences, folder],
  );
  const close = () => onClose(busy || Boolean(error));
  const total = (kind: string) => differences.filter((difference) => kindOf(difference) === kind).length.toLocaleString();
  useUnsavedGuard(busy);
  useInterruptionNotice(!isAtomic(batches) && (busy || Boolean(error)));
  async function promote() {
    await applyBatches(batches, closed, note).catch((failure: Error) => {
      if (closed.aborted) toast(failure.message);
      throw failure;
    });
    toast(`Promoted ${count(differences.length, 'key')}`);
    onClose(true);
  }
  return (
    <Dialog scope="datacenter" wide title={`Promote to ${folder || 'the top level'}`} onClose={close}>
      <p>
        {total('create')} to create, {total('update')} to overwrite, {total('delete')} to delete.
      </p>
      <Managed subject={{ keys: differences.map(({ name }) => folder + name) }} />
      <AtomicityNotice batches={batches} />
      <div class="kv-scroll">
        <Table
          label="Preview"
          rows={differences}
          rowKey={({ name }) => name}
          empty={null}
          columns={[
            { title: 'Key', cell: ({ name }) => <code class="kv-name">{folder + name}</code> },
            { title: 'Result', cell: (row) => <Badge tone={results[kindOf(row)].tone}>{results[kindOf(row)].title}</Badge> },
            {
              title: 'Changes',
              class: 'end',
              cell: (row) => (
                <button class="small" aria-label={`Diff ${folder}${row.name}`} onClick={() => setShown(row)}>
                  Diff
                </button>
              ),
            },
          ]}
        />
      </div>
      {shown && (
        <Card title={folder + shown.name}>
          <ContentDiff before={shown.target} after={shown.source} />
        </Card>
      )}
      <NoteField recursive name={folder} onChange={setNote} />
      <ErrorNotice error={error} />
      <div class="row end">
        <button disabled={busy} onClick={close}>
          Back
        </button>
        <button class="primary" disabled={busy || Boolean(error)} onClick={() => run(promote)}>
          Promote {count(differences.length, 'key')}
        </button>
      </div>
    </Dialog>
  );
}
