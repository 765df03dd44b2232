import { useState } from 'preact/hooks';
import { useAction } from '../../../api/useAction';
import { useUnsavedGuard } from '../../../app/router';
import { Badge, type Tone } from '../../../components/Badge';
import { count, formatTime } from '../../../components/format';
import { Facts } from '../../../components/Page';
import { Empty, ErrorNotice } from '../../../components/States';
import { Table } from '../../../components/Table';
import { toast } from '../../../components/Toast';
import { useCloseSignal } from '../useCloseSignal';
import { NoteField } from './NoteField';
import { applyPlan, type Change, type Outcome, type Plan } from './rollbackPlan';

const actions: Record<Change['Action'], { title: string; tone: Tone }> = {
  restore: { title: 'Restore', tone: 'passing' },
  revert: { title: 'Revert', tone: 'info' },
  delete: { title: 'Delete', tone: 'critical' },
};

function KeyList({ label, keys }: { label: string; keys: string[] }) {
  return (
    <div class="kv-scroll">
      <Table
        label={label}
        rows={keys}
        rowKey={(key) => key}
        empty={null}
        columns={[{ title: label, cell: (key) => <code class="kv-name">{key}</code> }]}
      />
    </div>
  );
}

function PlanPreview({ to, plan: { Changes, Unreachable } }: { to: string; plan: Plan }) {
  const total = (action: string) => Changes.filter(({ Action }) => Action === action).length.toLocaleString();
  return (
    <>
      <Facts
        facts={[
          ['Roll back to', /^\d+$/.test(to) ? `Index ${to}` : formatTime(to)],
          ['Keys to restore', total('restore')],
          ['Keys to revert', total('revert')],
          ['Keys to delete', total('delete')],
        ]}
      />
      <div class="kv-scroll">
        <Table
          label="Plan"
          rows={Changes}
          rowKey={({ Key }) => Key}
          empty={<Empty title="Nothing to roll back">The history shows no change to undo since then.</Empty>}
          columns={[
            { title: 'Key', cell: ({ Key }) => <code class="kv-name">{Key}</code> },
            { title: 'Action', cell: ({ Action }) => <Badge tone={actions[Action].tone}>{actions[Action].title}</Badge> },
            {
              title: 'To revision',
              class: 'end wide-only',
              cell: ({ Action, Revision }) => (Action === 'delete' ? '–' : Revision),
            },
          ]}
        />
      </div>
      <KeyList label="Keys without enough history" keys={Unreachable} />
    </>
  );
}

interface Props {
  folder: string;
  to: string;
  plan: Plan;
  onBack: () => void;
  onRerun: () => void;
  onClose: () => void;
}

/** Shows a rollback plan, applies it once the user confirms, and reports the outcome. */
export function RollbackReview({ folder, to, plan, onBack, onRerun, onClose }: Props) {
  const [note, setNote] = useState('');
  const [outcome, setOutcome] = useState<Outcome>();
  const { run, busy, error } = useAction();
  const closed = useCloseSignal();
  const total = plan.Changes.length;
  useUnsavedGuard(busy);
  async function apply() {
    setOutcome({ Applied: 0, Conflicts: [] });
    for await (const progress of applyPlan(plan.Changes, note)) {
      if (closed.aborted)
        return toast(`Stopped after rolling back ${progress.Applied.toLocaleString()} of ${count(total, 'key')}`);
      setOutcome(progress);
    }
  }
  const gaps = (
    <>
      {plan.Incomplete && (
        <div class="notice warning">
          The history is incomplete: some keys that were deleted since then may not come back, because their revisions are gone.
        </div>
      )}
      {plan.Unreachable.length > 0 && (
        <div class="notice warning">
          The history of {count(plan.Unreachable.length, 'key')} does not reach back that far. Such keys are left as they are.
        </div>
      )}
    </>
  );
  if (!outcome)
    return (
      <>
        {gaps}
        <PlanPreview to={to} plan={plan} />
        {total > 0 && <NoteField recursive name={folder} onChange={setNote} />}
        <div class="row end">
          <button onClick={onBack}>Back</button>
          <button class="danger" disabled={!total} onClick={() => run(apply)}>
            Roll back {count(total, 'key')}
          </button>
        </div>
      </>
    );
  const { Applied, Conflicts } = outcome;
  return (
    <>
      <progress aria-label="Rollback progress" max={total} value={Applied + Conflicts.length} />
      <p role="status">
        {busy ? 'Rolling back:' : error ? 'Stopped after rolling back' : 'Rolled back'} {Applied.toLocaleString()} of{' '}
        {count(total, 'key')}
      </p>
      <ErrorNotice error={error} />
      {gaps}
      {Conflicts.length > 0 && (
        <div class="notice warning">
          Skipped {count(Conflicts.length, 'key')} that changed after the preview. Preview again to roll back what is left.
        </div>
      )}
      <KeyList label="Conflicts" keys={Conflicts} />
      <div class="row end">
        <button disabled={busy} onClick={onRerun}>
          Preview again
        </button>
        <button class={busy ? undefined : 'primary'} onClick={onClose}>
          {busy ? 'Stop' : 'Close'}
        </button>
      </div>
    </>
  );
}
