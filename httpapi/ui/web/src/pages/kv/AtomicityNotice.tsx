import { isAtomic, type Batch } from './plan';

export function AtomicityNotice({ batches }: { batches: Batch[] }) {
  return isAtomic(batches) ? (
    <p class="muted">This runs as one transaction. It writes nothing if a key has changed since this preview.</p>
  ) : (
    <div class="notice warning">
      This is too large for one transaction, so it runs in steps and stops if a key has changed since this preview. Completed
      steps are not rolled back.
    </div>
  );
}
