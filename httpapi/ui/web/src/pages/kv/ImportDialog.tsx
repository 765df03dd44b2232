import { useMemo, useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { Dialog } from '../../components/Dialog';
import { Form, TextField } from '../../components/Form';
import { count } from '../../components/format';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { parseExport } from './exportFormat';
import { exportedFolder } from './exportName';
import { FileButton, readText } from './files';
import { asFolder, checkNewName } from './paths';
import { planWrites, type PlannedWrite, type Write } from './plan';
import { PlanReview } from './PlanReview';

/** Replaces the folder `from` in the name of each key. */
function relocate(writes: Write[], from: string, to: string) {
  const outside = writes.find(({ key }) => !key.startsWith(from));
  if (outside) throw new Error(`The file also has ${outside.key}, which is outside this folder.`);
  const moved = writes.map((write) => ({ ...write, key: to + write.key.slice(from.length) }));
  return moved.filter(({ key }) => key); // the top level has no key of its own
}

/** Imports into `folder`. Keys that are already under it keep their names. */
export function ImportDialog({ folder, onClose }: { folder: string; onClose: () => void }) {
  const [file, setFile] = useState<{ name: string; writes: Write[] }>();
  const [typedFrom, setFrom] = useState<string>();
  const [typedTo, setTo] = useState<string>();
  const [plan, setPlan] = useState<PlannedWrite[]>();
  const { run, busy, error } = useAction();
  const exported = useMemo(() => file && exportedFolder(file.name, file.writes), [file]) ?? '';
  const inPlace = file?.writes.every(({ key }) => key.startsWith(folder));
  const from = typedFrom ?? (inPlace && folder.startsWith(exported) ? folder : exported);
  const to = typedTo ?? (inPlace ? from : folder);
  const example = file?.writes.find(({ key }) => key.startsWith(asFolder(from)) && key !== asFolder(from))?.key;
  async function choose(chosen: File) {
    setFile(undefined);
    setFile({ name: chosen.name, writes: parseExport(await readText(chosen)) });
  }
  async function preview() {
    if (!file) throw error ?? new Error('Choose a file to import.');
    checkNewName(to, inPlace ? from : folder);
    setPlan(await planWrites(relocate(file.writes, asFolder(from), asFolder(to))));
  }
  function done(written: number) {
    toast(`Imported ${count(written, 'key')}`);
    onClose();
  }
  return (
    <Dialog scope="datacenter" title="Import keys" wide={Boolean(plan)} onClose={onClose}>
      {plan ? (
        <PlanReview action="Import" plan={plan} onBack={() => setPlan(undefined)} onDone={done} />
      ) : (
        <Form error={error} onSubmit={() => run(preview)}>
          <p>
            Choose a JSON file from Export, <code>lictor kv export</code> or <code>consul kv export</code>.
          </p>
          <div class="row">
            <FileButton label="Choose file" onChoose={(chosen) => run(() => choose(chosen))} />
            <span class="muted kv-name">{file?.name ?? 'No file chosen'}</span>
          </div>
          <TextField
            label="Folder in the file"
            refusal={/is outside this folder/}
            hint="The destination replaces this part of each name."
            value={from}
            onChange={setFrom}
          />
          <TextField label="Destination" refusal={/leading slash/} placeholder="The top level" value={to} onChange={setTo} />
          {example && (
            <p class="muted kv-name">
              <code>{example}</code> is imported as <code>{asFolder(to) + example.slice(asFolder(from).length)}</code>.
            </p>
          )}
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
