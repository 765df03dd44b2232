import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { Managed } from '../../apply/Managed';
import { Dialog } from '../../components/Dialog';
import { ErrorNotice } from '../../components/States';
import { ContentDiff } from './ContentDiff';
import { NoteField } from './history/NoteField';
import type { Content, Entry } from './store';

interface Props {
  name: string;
  title: string;
  action: string;
  before: Entry | null;
  after: Content;
  onConfirm: (note: string) => Promise<void>;
  onClose: () => void;
  children?: ComponentChildren;
}

/** Shows what a write will change, and runs it once the user confirms. */
export function ReviewDialog({ name, title, action, before, after, onConfirm, onClose, children }: Props) {
  const [note, setNote] = useState('');
  const { run, busy, error } = useAction();
  return (
    <Dialog scope="datacenter" wide title={title} onClose={onClose}>
      {children}
      <Managed subject={{ key: name }}>
        {after.TTL && <p>While the key has a TTL, a run that must change it fails as a whole.</p>}
      </Managed>
      {before?.Session && <div class="notice info">A session holds the lock on this key and will keep it.</div>}
      <ContentDiff before={before} after={after} />
      <NoteField name={name} onChange={setNote} />
      <ErrorNotice error={error} />
      <div class="row end">
        <button onClick={onClose}>Cancel</button>
        <button class="primary" disabled={busy} onClick={() => run(() => onConfirm(note).then(onClose))}>
          {action}
        </button>
      </div>
    </Dialog>
  );
}
