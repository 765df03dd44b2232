import { useAction } from '../../api/useAction';
import { href, navigate } from '../../app/router';
import { Dialog } from '../../components/Dialog';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { Diff } from '../../editor';
import { formatEntry, replaceEntry, type Entry } from './entries';

export interface Change {
  entry: Entry;
  /** The version that the user started from. */
  base: Entry | null;
  /** The version that saving replaces. */
  current: Entry | null;
}

function describeConflict({ base, current }: Change) {
  if (formatEntry(base) === formatEntry(current)) return;
  if (!base) return 'An entry with this kind and name already exists. The diff shows what you would overwrite.';
  if (!current) return 'This entry was deleted while you were editing. Saving creates it again.';
  return 'This entry changed while you were editing. The diff shows what you would overwrite.';
}

const admitsPlaintext = (entry: Entry) => entry.MutualTLSMode === 'permissive' || entry.AllowEnablingPermissiveMutualTLS;

export function ReviewDialog({
  change,
  onConflict,
  onClose,
}: {
  change: Change;
  onConflict: () => Promise<void>;
  onClose: () => void;
}) {
  const { run, busy, error } = useAction();
  const conflict = describeConflict(change);
  const overwrites = conflict && change.current;
  async function save() {
    if (!(await replaceEntry(change.current, change.entry))) {
      await onConflict();
      throw new Error('Not saved: the check-and-set in the primary datacenter failed.');
    }
    toast('Config entry saved');
    navigate(href('config'));
  }
  return (
    <Dialog scope="global" wide title="Review changes" onClose={onClose}>
      {conflict && (
        <p class="notice warning" role="alert">
          {conflict}
        </p>
      )}
      {admitsPlaintext(change.entry) && (
        <p class="notice warning">
          Permissive mode lets proxies accept traffic without mutual TLS, to which intentions do not apply. Use it only while
          services move into the mesh.
        </p>
      )}
      <Diff before={formatEntry(change.current)} after={formatEntry(change.entry)} />
      <ErrorNotice error={error} />
      <div class="row end">
        <button onClick={onClose}>Keep editing</button>
        <button class={overwrites ? 'danger' : 'primary'} disabled={busy} onClick={() => run(save)}>
          {overwrites ? 'Overwrite' : 'Save'}
        </button>
      </div>
    </Dialog>
  );
}
