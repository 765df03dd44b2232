import { useEffect, useState } from 'preact/hooks';
import { toAPIError } from '../../../api/client';
import type { Query } from '../../../api/useQuery';
import { Dialog } from '../../../components/Dialog';
import { count } from '../../../components/format';
import { QueryState } from '../../../components/States';
import { useCloseSignal } from '../useCloseSignal';
import type { Undo } from './deletions';
import { IncludeLive } from './IncludeLive';
import { readPlan, type Plan } from './rollbackPlan';
import { RollbackReview } from './RollbackReview';

/** Restores deleted keys, and leaves every other key as it is. */
export function UndoDialog({ undo, onClose }: { undo: Undo; onClose: () => void }) {
  const [target, setTarget] = useState(undo.target);
  const [plan, setPlan] = useState<Query<Plan>>({});
  const closed = useCloseSignal();
  useEffect(() => {
    readPlan(target, closed).then(
      (data) => setPlan({ data }),
      (error) => setPlan({ error: toAPIError(error) }),
    );
  }, [target, closed]);
  function planAgain(includeLive: boolean) {
    setPlan({});
    setTarget({ ...target, includeLive });
  }
  const title = `Undo the ${undo.moved ? 'move' : 'deletion'}${target.folder && ` ${undo.moved ? 'from' : 'in'} ${target.folder}`}`;
  return (
    <Dialog scope="datacenter" title={title} wide onClose={onClose}>
      {undo.moved && <p>The keys return to their old names. Their copies at the destination stay.</p>}
      {undo.nearby > 0 && (
        <div class="notice warning">
          This leaves out {count(undo.nearby, 'key')} that the same token deleted in other requests within a minute. Choose Undo
          for those too, or Roll back this folder.
        </div>
      )}
      <QueryState query={plan}>
        {(data) => (
          <RollbackReview
            target={target}
            plan={data}
            onBack={onClose}
            onRerun={() => planAgain(target.includeLive)}
            onClose={onClose}
          >
            {(target.includeLive || data.Skipped.length > 0) && <IncludeLive value={target.includeLive} onChange={planAgain} />}
          </RollbackReview>
        )}
      </QueryState>
      {!plan.data && (
        <div class="row end">
          <button onClick={onClose}>Cancel</button>
        </div>
      )}
    </Dialog>
  );
}
