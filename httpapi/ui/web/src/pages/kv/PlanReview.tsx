import { useMemo, useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { useInterruptionNotice } from '../../app/InterruptedWrite';
import { useUnsavedGuard } from '../../app/router';
import { Managed } from '../../apply/Managed';
import { Badge } from '../../components/Badge';
import { Checkbox } from '../../components/Form';
import { count, formatBytes } from '../../components/format';
import { Card } from '../../components/Page';
import { Empty, ErrorNotice } from '../../components/States';
import { Table } from '../../components/Table';
import { toast } from '../../components/Toast';
import { AtomicityNotice } from './AtomicityNotice';
import { ContentDiff } from './ContentDiff';
import { sizeOf } from './encoding';
import { newMoveNote } from './history/deletions';
import { applyBatches, batchWrites, changedKeys, isAtomic, overwrites, type PlannedWrite } from './plan';
import { useCloseSignal } from './useCloseSignal';

interface Props {
  action: string;
  plan: PlannedWrite[];
  onBack: () => void;
  onDone: (written: number) => void;
}

/** Previews and runs an import, copy or move. Existing keys are skipped unless the user chooses to overwrite them. */
export function PlanReview({ action, plan, onBack, onDone }: Props) {
  const [overwrite, setOverwrite] = useState(false);
  const [compared, setCompared] = useState<PlannedWrite>();
  const { run, busy, error } = useAction();
  const conflicts = plan.filter(overwrites);
  const writes = useMemo(
    () => plan.filter((write) => (overwrites(write) ? overwrite : !write.current || write.deleteSource)),
    [plan, overwrite],
  );
  const batches = useMemo(() => batchWrites(writes), [writes]);
  const closed = useCloseSignal();
  useUnsavedGuard(busy);
  useInterruptionNotice(!isAtomic(batches) && (busy || Boolean(error)));
  async function apply() {
    const note = writes.some((write) => write.deleteSource) ? newMoveNote() : undefined;
    await applyBatches(batches, closed, note).catch((failure: Error) => {
      if (closed.aborted) toast(failure.message);
      throw failure;
    });
    if (!closed.aborted) onDone(writes.length);
  }
  function outcome(write: PlannedWrite) {
    if (!write.current) return <Badge tone="passing">New</Badge>;
    if (!overwrites(write)) return <Badge>Identical</Badge>;
    return overwrite ? <Badge tone="critical">Overwrite</Badge> : <Badge tone="warning">Exists, skipped</Badge>;
  }
  return (
    <>
      <Managed subject={{ keys: changedKeys(writes) }} />
      <AtomicityNotice batches={batches} />
      <div class="kv-scroll">
        <Table
          label="Preview"
          rows={[...conflicts, ...plan.filter((write) => !overwrites(write))]}
          rowKey={({ key }) => key}
          empty={<Empty title="There are no keys to write" />}
          columns={[
            { title: 'Destination', cell: ({ key }) => <code class="kv-name">{key}</code> },
            { title: 'Result', cell: outcome },
            { title: 'Size', class: 'end wide-only', cell: ({ content }) => formatBytes(sizeOf(content.Value)) },
            {
              title: 'Changes',
              class: 'end',
              cell: (write) => (
                <button class="small" aria-label={`Diff ${write.key}`} onClick={() => setCompared(write)}>
                  Diff
                </button>
              ),
            },
          ]}
        />
      </div>
      {compared && (
        <Card title={compared.key}>
          <ContentDiff before={compared.current} after={compared.content} />
        </Card>
      )}
      {conflicts.length > 0 && (
        <Checkbox label={`Overwrite ${count(conflicts.length, 'existing key')}`} value={overwrite} onChange={setOverwrite} />
      )}
      <ErrorNotice error={error} />
      <div class="row end">
        <button disabled={busy} onClick={onBack}>
          Back
        </button>
        <button class="primary" disabled={busy || !writes.length || Boolean(error)} onClick={() => run(apply)}>
          {action} {count(writes.length, 'key')}
        </button>
      </div>
    </>
  );
}
