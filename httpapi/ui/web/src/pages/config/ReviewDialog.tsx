import { toAPIError, type APIError } from '../../api/client';
import { useAction } from '../../api/useAction';
import { Managed } from '../../apply/Managed';
import { Dialog } from '../../components/Dialog';
import { ErrorNotice } from '../../components/States';
import { Diff } from '../../editor';
import { formatEntry, nameOf, replaceEntry, type Entry } from './entries';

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

interface Props {
  change: Change;
  onSaved: () => Promise<void>;
  onConflict: () => Promise<void>;
  /** The entry is invalid, so the user must edit it. */
  onRefused: (error: APIError) => void;
  onClose: () => void;
}

/** Servers refuse an entry with 400 or 500. After other errors, saving again can succeed. */
const isRefusal = ({ status }: APIError) => status === 400 || status === 500;

export function ReviewDialog({ change, onSaved, onConflict, onRefused, onClose }: Props) {
  const { run, busy, error } = useAction();
  const conflict = describeConflict(change);
  const overwrites = conflict && change.current;
  async function save() {
    let saved: boolean;
    try {
      saved = await replaceEntry(change.current, change.entry);
    } catch (error) {
      if (!isRefusal(toAPIError(error))) throw error;
      return onRefused(toAPIError(error));
    }
    if (saved) return onSaved();
    await onConflict();
    throw new Error('Not saved: the check-and-set in the primary datacenter failed.');
  }
  return (
    <Dialog scope="global" wide title="Review changes" onClose={onClose}>
      {conflict && (
        <p class="notice warning" role="alert">
          {conflict}
        </p>
      )}
      <Managed subject={{ entry: `${change.entry.Kind}/${nameOf(change.entry)}` }} />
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
