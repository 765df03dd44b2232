import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { navigate } from '../../app/router';
import { Dialog } from '../../components/Dialog';
import { Form, TextField } from '../../components/Form';
import { count } from '../../components/format';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { asFolder, baseName, checkNewName, folderHref, keyHref } from './paths';
import { planWrites, type PlannedWrite } from './plan';
import { PlanReview } from './PlanReview';
import { readEntry, readExactTree } from './store';

export type CopyMode = 'Copy' | 'Move';

interface Props {
  mode: CopyMode;
  source: string;
  recursive?: boolean;
  onClose: () => void;
}

async function planCopy({ mode, source, recursive }: Props, destination: string) {
  checkNewName(destination, source);
  const { entries, filtered } = recursive
    ? await readExactTree(source)
    : { entries: [await readEntry(source)].filter((entry) => entry !== null), filtered: false };
  const sources = new Set(entries.map(({ Key }) => Key));
  const writes = entries.map((entry) => {
    const key = destination + entry.Key.slice(source.length);
    if (sources.has(key)) throw new Error(`${key} would be both a source and a destination. Choose another destination.`);
    if (mode === 'Move' && entry.Session)
      throw new Error(`${entry.Key} is locked by a session. Release the lock before moving it.`);
    return { key, content: entry, source: entry, deleteSource: mode === 'Move' };
  });
  return { plan: await planWrites(writes), filtered };
}

export function CopyDialog(props: Props) {
  const { mode, source, recursive, onClose } = props;
  const [input, setInput] = useState(source);
  const [preview, setPreview] = useState<{ plan: PlannedWrite[]; filtered: boolean }>();
  const { run, busy, error } = useAction();
  const destination = recursive ? asFolder(input) : input.endsWith('/') ? input + baseName(source) : input;
  function done(written: number) {
    toast(`${mode === 'Move' ? 'Moved' : 'Copied'} ${count(written, 'key')}`);
    navigate(recursive ? folderHref(destination) : keyHref(destination));
  }
  return (
    <Dialog scope="datacenter" title={`${mode} ${source}`} wide={Boolean(preview)} onClose={onClose}>
      {preview?.filtered && <div class="notice warning">Any keys that you may not read are left out.</div>}
      {preview ? (
        <PlanReview action={mode} plan={preview.plan} onBack={() => setPreview(undefined)} onDone={done} />
      ) : (
        <Form error={error} onSubmit={() => run(() => planCopy(props, destination).then(setPreview))}>
          <TextField
            label="Destination"
            refusal={/destination|leading slash/}
            required
            value={input}
            onChange={setInput}
            hint={recursive ? 'The folder that receives the contents of this one.' : 'The new path, or a folder ending in /.'}
          />
          <ErrorNotice error={error} />
          <div class="row end">
            <button type="button" onClick={onClose}>
              Cancel
            </button>
            <button class="primary" disabled={busy}>
              Preview
            </button>
          </div>
        </Form>
      )}
    </Dialog>
  );
}
