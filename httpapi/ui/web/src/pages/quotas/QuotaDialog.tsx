import { useState } from 'preact/hooks';
import { request, send } from '../../api/client';
import { useAction } from '../../api/useAction';
import { Dialog } from '../../components/Dialog';
import { Form, Select, TextField } from '../../components/Form';
import { ErrorNotice } from '../../components/States';
import { toast } from '../../components/Toast';
import { confirmScope } from './confirmScope';
import { formatLimit, kinds, limits, parseLimit, quotaPath, type Kind, type Limit, type Quota } from './quotas';

interface Props {
  /** The quota to edit. Without it, the dialog creates one. */
  quota?: Quota;
  kind: Kind;
  subject: string;
  onSaved: () => void;
  onClose: () => void;
}

export function QuotaDialog({ onSaved, onClose, ...initial }: Props) {
  const [quota] = useState(initial.quota); // a refresh of the list must not change the form
  const [name, setName] = useState(quota?.Name ?? '');
  const [description, setDescription] = useState(quota?.Description ?? '');
  const [mode, setMode] = useState(quota?.Mode ?? 'enforce');
  const [kind, setKind] = useState(initial.kind);
  const [subjects, setSubjects] = useState<Partial<Record<Kind, string>>>({ [initial.kind]: initial.subject });
  const [inputs, setInputs] = useState<Partial<Record<Limit, string>>>({});
  const { run, busy, error } = useAction();
  const { label, field, all, limits: shown } = kinds[kind];
  const inputOf = (limit: Limit) => inputs[limit] ?? formatLimit(limit, quota?.[limit]);
  async function save() {
    const values = Object.fromEntries(shown.map((limit) => [limit, parseLimit(limit, inputOf(limit))]));
    // A PUT would replace the existing quota.
    if (!quota && (await send(quotaPath(name), { accept: [404] })).ok) throw new Error(`A quota named ${name} already exists.`);
    const json: Quota = { Name: name, Description: description, Mode: mode, [field]: subjects[kind], ...values };
    const hasLimit = Object.values(values).some(Boolean); // the servers refuse a quota without one
    if (hasLimit && !(await confirmScope(json, quota))) return;
    await request(quotaPath(name), { method: 'PUT', json });
    toast(`Saved quota ${name}`);
    onSaved();
    onClose();
  }
  return (
    <Dialog scope="datacenter" title={quota ? `Edit quota ${quota.Name}` : 'Create quota'} onClose={onClose}>
      <Form error={error} onSubmit={() => run(save)}>
        {!quota && <TextField label="Name" refusal={/^A quota named/} required value={name} onChange={setName} />}
        <TextField label="Description" exact value={description} onChange={setDescription} />
        <div class="quota-fields">
          <Select
            label="Applies to"
            value={kind}
            options={Object.entries(kinds).map(([value, { title }]) => [value as Kind, title])}
            onChange={setKind}
          />
          <Select
            label="Mode"
            value={mode}
            options={[
              ['enforce', 'Enforce'],
              ['report', 'Report only'],
            ]}
            onChange={setMode}
          />
        </div>
        <TextField
          label={label}
          refusal={new RegExp(field)}
          placeholder={all}
          value={subjects[kind] ?? ''}
          onChange={(text) => setSubjects({ ...subjects, [kind]: text })}
        />
        <div class="quota-fields">
          {shown.map((limit) => (
            <TextField
              key={limit}
              label={limits[limit].title}
              refusal={new RegExp(`^${limits[limit].title} must|${limit} must`)}
              placeholder="No limit"
              hint={limit === 'MaxBytes' ? 'Such as 512 KiB or 10 MiB.' : undefined}
              value={inputOf(limit)}
              onChange={(text) => setInputs({ ...inputs, [limit]: text })}
            />
          ))}
        </div>
        <ErrorNotice error={error} />
        <div class="row end">
          <button type="button" onClick={onClose}>
            Cancel
          </button>
          <button class="primary" disabled={busy}>
            Save
          </button>
        </div>
      </Form>
    </Dialog>
  );
}
