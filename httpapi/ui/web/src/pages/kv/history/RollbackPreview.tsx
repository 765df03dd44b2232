import { useState } from 'preact/hooks';
import { Managed } from '../../../apply/Managed';
import { Badge, type Tone } from '../../../components/Badge';
import { count, formatTime } from '../../../components/format';
import { Card, Facts } from '../../../components/Page';
import { Empty } from '../../../components/States';
import { Table, type Column } from '../../../components/Table';
import { ChangeDiff } from './ChangeDiff';
import { isComplete, type Change, type Plan } from './rollbackPlan';

const actions: Record<Change['Action'], { title: string; tone: Tone }> = {
  restore: { title: 'Restore', tone: 'passing' },
  revert: { title: 'Revert', tone: 'info' },
  delete: { title: 'Delete', tone: 'critical' },
};

const reasons: Record<string, string> = { locked: 'Locked', 'was-locked': 'Was locked', ttl: 'Has or had a TTL' };

const liveReason = ({ Live }: Change) => Live ?? '';

const Reason = ({ reason }: { reason: string }) => <Badge tone="warning">{reasons[reason] ?? reason}</Badge>;

/** A table of keys with further columns. Without rows it shows nothing. */
function KeyTable<T extends { Key: string }>(props: { label: string; title?: string; rows: T[]; columns: Column<T>[] }) {
  const { label, title = label, rows, columns } = props;
  if (!rows.length) return null;
  return (
    <div class="kv-scroll">
      <Table
        label={label}
        rows={rows}
        rowKey={({ Key }) => Key}
        empty={null}
        columns={[{ title, cell: ({ Key }) => <code class="kv-name">{Key}</code> }, ...columns]}
      />
    </div>
  );
}

export const KeyList = ({ label, keys }: { label: string; keys: string[] }) => (
  <KeyTable label={label} rows={keys.map((Key) => ({ Key }))} columns={[]} />
);

const Warning = ({ when, text }: { when: boolean | number; text: string }) =>
  when ? <div class="notice warning">{text}</div> : null;

/** Explains what a plan leaves as it is. */
export function GapWarnings({ plan: { Incomplete, Unreachable, Denied, Skipped } }: { plan: Plan }) {
  return (
    <>
      <Warning
        when={Incomplete}
        text="The history is incomplete: further keys may differ, because their revisions are gone or ACLs hide them."
      />
      <Warning
        when={Unreachable.length}
        text={`The history of ${count(Unreachable.length, 'key')} does not reach back that far. Such keys are left as they are.`}
      />
      <Warning
        when={Denied.length}
        text={`Your token may not write ${count(Denied.length, 'key')}. Such keys are left as they are.`}
      />
      <Warning
        when={Skipped.length}
        text={`The rollback skips ${count(Skipped.length, 'key')} that a session holds or held, or with a TTL. Such keys belong to live processes.`}
      />
    </>
  );
}

/** Lists the keys that a plan leaves as they are. */
export function GapLists({ plan }: { plan: Plan }) {
  return (
    <>
      <KeyTable
        label="Keys of live processes"
        rows={plan.Skipped}
        columns={[{ title: 'Reason', class: 'end', cell: (row) => <Reason reason={row.Reason} /> }]}
      />
      <KeyList label="Keys that you may not write" keys={plan.Denied} />
      <KeyList label="Keys without enough history" keys={plan.Unreachable} />
    </>
  );
}

function ChangeWarnings({ changes }: { changes: Change[] }) {
  const locked = changes.filter(({ Locked }) => Locked);
  const deleted = locked.filter(({ Action }) => Action === 'delete').length;
  const reverted = locked.length - deleted;
  return (
    <>
      <Warning
        when={deleted}
        text={`This deletes ${count(deleted, 'locked key')}. A session loses its lock when the key is deleted.`}
      />
      <Warning
        when={reverted}
        text={`This changes the value of ${count(reverted, 'locked key')}. The session keeps its lock, and readers see a value that it did not write.`}
      />
      <Warning
        when={changes.length > 0 && changes.every(({ Action }) => Action === 'delete')}
        text="This plan only deletes keys. Check that the target is not earlier than you meant."
      />
    </>
  );
}

/** Shows what a rollback will change and leave alone. */
export function RollbackPreview({ to, plan }: { to: string; plan: Plan }) {
  const { Changes } = plan;
  const rows = [...Changes.filter(liveReason), ...Changes.filter((change) => !liveReason(change))];
  const [shown, setShown] = useState(rows[0]);
  const total = (action: string) => Changes.filter(({ Action }) => Action === action).length.toLocaleString();
  const actionCell = (change: Change) => (
    <span class="tags">
      <Badge tone={actions[change.Action].tone}>{actions[change.Action].title}</Badge>
      {liveReason(change) && <Reason reason={liveReason(change)} />}
    </span>
  );
  const diffCell = (change: Change) => (
    <button class="small" aria-label={`Diff ${change.Key}`} onClick={() => setShown(change)}>
      Diff
    </button>
  );
  return (
    <>
      <Managed subject={{ keys: Changes.map(({ Key }) => Key) }} />
      <ChangeWarnings changes={Changes} />
      <Warning
        when={plan.UnknownTTL.length}
        text={`History did not record whether ${count(plan.UnknownTTL.length, 'key')} had a TTL. Such keys come back without one.`}
      />
      <GapWarnings plan={plan} />
      <Facts
        facts={[
          ['Roll back to', /^\d+$/.test(to) ? `Index ${to}` : formatTime(to)],
          ['Keys to restore', total('restore')],
          ['Keys to revert', total('revert')],
          ['Keys to delete', total('delete')],
        ]}
      />
      {isComplete(plan) && !plan.Skipped.length && (
        <Empty title="Nothing to roll back">
          The folder is as it was then. Keys that were created later and then deleted do not come back: for those, choose Undo
          under Deleted keys on the History tab.
        </Empty>
      )}
      {!Changes.length && (plan.Incomplete || plan.Unreachable.length > 0) && (
        <Empty title="The history does not reach back that far">
          Choose a later time. To undo a deletion, choose Undo under Deleted keys on the History tab.
        </Empty>
      )}
      <KeyTable
        label="Plan"
        title="Key"
        rows={rows}
        columns={[
          { title: 'Action', cell: actionCell },
          {
            title: 'To revision',
            class: 'end wide-only',
            cell: ({ Action, Revision }) => (Action === 'delete' ? '–' : Revision),
          },
          { title: 'Changes', class: 'end', cell: diffCell },
        ]}
      />
      {shown && (
        <Card title={shown.Key}>
          <ChangeDiff key={shown.Key} change={shown} />
        </Card>
      )}
      <KeyList label="Keys that may have had a TTL" keys={plan.UnknownTTL} />
      <GapLists plan={plan} />
    </>
  );
}
