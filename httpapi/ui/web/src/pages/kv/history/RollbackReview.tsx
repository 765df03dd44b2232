import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { useAction } from '../../../api/useAction';
import { useInterruptionNotice } from '../../../app/InterruptedWrite';
import { useUnsavedGuard } from '../../../app/router';
import { count } from '../../../components/format';
import { ErrorNotice } from '../../../components/States';
import { toast } from '../../../components/Toast';
import { useCloseSignal } from '../useCloseSignal';
import { NoteField } from './NoteField';
import { applyPlan, isComplete, readPlan, type Outcome, type Plan, type Target } from './rollbackPlan';
import { GapLists, GapWarnings, KeyList, RollbackPreview } from './RollbackPreview';

interface Props {
  target: Target;
  plan: Plan;
  onBack: () => void;
  onRerun: () => void;
  onClose: () => void;
  /** Options of the plan, shown until it is applied. */
  children?: ComponentChildren;
}

/** Describes a rollback that has left nothing to do. */
function describeResult({ deletedKeys }: Target, { Skipped }: Plan) {
  if (!deletedKeys) return `The folder now equals the target${Skipped.length ? ', apart from the keys of live processes' : ''}.`;
  if (!Skipped.length) return 'The deleted keys are back.';
  const total = count(deletedKeys.size, 'key');
  return `Still deleted: ${Skipped.length.toLocaleString()} of ${total}. Preview again to include the keys of live processes.`;
}

/** Shows a rollback plan, applies it once the user confirms, and plans again to report what is left. */
export function RollbackReview({ target, plan, onBack, onRerun, onClose, children }: Props) {
  const [note, setNote] = useState('');
  const [outcome, setOutcome] = useState<Outcome>();
  const [remaining, setRemaining] = useState<Plan>();
  const { run, busy, error } = useAction();
  const closed = useCloseSignal();
  const total = plan.Changes.length;
  useUnsavedGuard(busy);
  useInterruptionNotice(busy || Boolean(error));
  async function apply() {
    setOutcome({ Applied: 0, Conflicts: [] });
    for await (const progress of applyPlan(plan.Changes, note, closed)) {
      if (closed.aborted)
        return toast(`Stopped after rolling back ${progress.Applied.toLocaleString()} of ${count(total, 'key')}`);
      setOutcome(progress);
    }
    setRemaining(await readPlan(target, closed));
  }
  if (!outcome)
    return (
      <>
        {children}
        <RollbackPreview to={target.to} plan={plan} />
        {total > 0 && <NoteField recursive name={target.folder} onChange={setNote} />}
        <div class="row end">
          <button onClick={onBack}>Back</button>
          {total > 0 && (
            <button class={target.deletedKeys ? 'primary' : 'danger'} onClick={() => run(apply)}>
              {target.deletedKeys ? 'Restore' : 'Roll back'} {count(total, 'key')}
            </button>
          )}
        </div>
      </>
    );
  const { Applied, Conflicts } = outcome;
  const conflicts = new Set(Conflicts);
  const changedSince = remaining?.Changes.map(({ Key }) => Key).filter((key) => !conflicts.has(key)) ?? [];
  return (
    <>
      <progress aria-label="Rollback progress" max={total} value={Applied + Conflicts.length} />
      <p role="status">
        {busy ? 'Rolling back:' : error ? 'Stopped after rolling back' : 'Rolled back'} {Applied.toLocaleString()} of{' '}
        {count(total, 'key')}
      </p>
      <ErrorNotice error={error} />
      {remaining && isComplete(remaining) && (
        <div class={`notice ${target.deletedKeys && remaining.Skipped.length ? 'warning' : 'passing'}`}>
          {describeResult(target, remaining)}
        </div>
      )}
      <GapWarnings plan={remaining ?? plan} />
      {Conflicts.length > 0 && (
        <div class="notice warning">
          Skipped {count(Conflicts.length, 'key')} that changed after the preview. Preview again to roll back what is left.
        </div>
      )}
      <KeyList label="Conflicts" keys={Conflicts} />
      {changedSince.length > 0 && (
        <div class="notice warning">
          The rollback is incomplete: {count(changedSince.length, 'key')} changed in the meantime. Preview again to roll back what
          is left.
        </div>
      )}
      <KeyList label="Keys that still differ" keys={changedSince} />
      <GapLists plan={remaining ?? plan} />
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
