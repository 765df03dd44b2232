import { useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { Dialog } from '../../components/Dialog';
import { Form, TextField } from '../../components/Form';
import { count } from '../../components/format';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { parseExport } from './exportFormat';
import { FileButton, readText } from './files';
import { asFolder, checkNewName } from './paths';
import { planWrites, type PlannedWrite } from './plan';
import { PlanReview } from './PlanReview';

export function ImportDialog({ onClose }: { onClose: () => void }) {
  const [file, setFile] = useState<File>();
  const [prefix, setPrefix] = useState('');
  const [plan, setPlan] = useState<PlannedWrite[]>();
  const { run, busy, error } = useAction();
  async function preview() {
    if (!file) throw new Error('Choose a file to import.');
    checkNewName(prefix, '');
    const writes = parseExport(await readText(file));
    setPlan(await planWrites(writes.map((write) => ({ ...write, key: asFolder(prefix) + write.key }))));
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
        <Form onSubmit={() => run(preview)}>
          <p>
            Choose a JSON file from Export, <code>lictor kv export</code> or <code>consul kv export</code>.
          </p>
          <div class="row">
            <FileButton label="Choose file" onChoose={setFile} />
            <span class="muted kv-name">{file?.name ?? 'No file chosen'}</span>
          </div>
          <TextField
            label="Prefix"
            hint="Optional. Without it, keys keep the full paths that they have in the file."
            value={prefix}
            onChange={setPrefix}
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
