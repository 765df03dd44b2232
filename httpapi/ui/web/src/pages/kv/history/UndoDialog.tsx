import { useEffect, useState } from 'preact/hooks';
import { toAPIError } from '../../../api/client';
import type { Query } from '../../../api/useQuery';
import { Dialog } from '../../../components/Dialog';
import { QueryState } from '../../../components/States';
import { parentOf } from '../paths';
import { useCloseSignal } from '../useCloseSignal';
import type { Revision } from './api';
import { readPlan, type Plan, type Target } from './rollbackPlan';
import { RollbackReview } from './RollbackReview';

/** Selects the keys that one request deleted, such as those of a folder. */
export function undoTarget({ Key, Index }: Revision, deletions: Revision[]): Target {
  const keys = deletions.filter((deletion) => deletion.Index === Index).map((deletion) => deletion.Key);
  let folder = Key.endsWith('/') ? Key : parentOf(Key);
  for (const key of keys) while (!key.startsWith(folder)) folder = parentOf(folder);
  return { folder, to: String(Index - 1), includeLive: false, deletedKeys: new Set(keys) };
}

/** Restores deleted keys, and leaves every other key as it is. */
export function UndoDialog({ target, onClose }: { target: Target; onClose: () => void }) {
  const [plan, setPlan] = useState<Query<Plan>>({});
  const [reruns, setReruns] = useState(0);
  const closed = useCloseSignal();
  useEffect(() => {
    setPlan({});
    readPlan(target, closed).then(
      (data) => setPlan({ data }),
      (error) => setPlan({ error: toAPIError(error) }),
    );
  }, [target, closed, reruns]);
  return (
    <Dialog scope="datacenter" title={`Undo the deletion${target.folder && ` in ${target.folder}`}`} wide onClose={onClose}>
      <QueryState query={plan}>
        {(data) => (
          <RollbackReview target={target} plan={data} onBack={onClose} onRerun={() => setReruns(reruns + 1)} onClose={onClose} />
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
