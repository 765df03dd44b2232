import { useState } from 'preact/hooks';
import { request, send } from '../../api/client';
import { sameFields } from '../../api/sameFields';
import { useAction } from '../../api/useAction';
import { useEdit } from '../../app/edits';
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

interface Draft {
  /** The quota as it was when the dialog opened. */
  quota?: Quota;
  name: string;
  description: string;
  mode: Quota['Mode'];
  kind: Kind;
  subjects: Partial<Record<Kind, string>>;
  inputs: Partial<Record<Limit, string>>;
}

const draftOf = ({ quota, kind, subject }: Pick<Props, 'quota' | 'kind' | 'subject'>): Draft => ({
  quota,
  name: quota?.Name ?? '',
  description: quota?.Description ?? '',
  mode: quota?.Mode ?? 'enforce',
  kind,
  subjects: { [kind]: subject },
  inputs: {},
});

/** A PUT would replace the existing quota. */
async function checkNameIsFree(quota: Quota) {
  const response = await send(quotaPath(quota.Name), { accept: [404] });
  if (!response.ok) return;
  const stored = (await response.json()) as Quota;
  if (!sameFields({ ...stored, Usage: undefined, Utilization: undefined, Exceeded: undefined }, quota))
    throw new Error(`A quota named ${quota.Name} already exists.`);
}

export function QuotaDialog({ onSaved, onClose, ...initial }: Props) {
  const [opened] = useState(() => draftOf(initial)); // a refresh of the list must not change the form
  const [edit, setEdit] = useEdit<Draft>();
  const { quota, name, description, mode, kind, subjects, inputs } = edit ?? opened;
  const update = (change: Partial<Draft>) => setEdit((last) => ({ ...(last ?? opened), ...change }));
  const { run, busy, error } = useAction();
  const { label, field, all, limits: shown } = kinds[kind];
  const inputOf = (limit: Limit) => inputs[limit] ?? formatLimit(limit, quota?.[limit]);
  async function save() {
    const values = Object.fromEntries(shown.map((limit) => [limit, parseLimit(limit, inputOf(limit))]));
    const json: Quota = { Name: name, Description: description, Mode: mode, [field]: subjects[kind], ...values };
    if (!quota) await checkNameIsFree(json);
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
        {!quota && (
          <TextField
            label="Name"
            refusal={/^A quota named|: the name must/}
            required
            value={name}
            onChange={(name) => update({ name })}
          />
        )}
        <TextField
          label="Description"
          refusal=": Description "
          exact
          value={description}
          onChange={(description) => update({ description })}
        />
        <div class="quota-fields">
          <Select
            label="Applies to"
            value={kind}
            options={Object.entries(kinds).map(([value, { title }]) => [value as Kind, title])}
            onChange={(kind) => update({ kind })}
          />
          <Select
            label="Mode"
            value={mode}
            options={[
              ['enforce', 'Enforce'],
              ['report', 'Report only'],
            ]}
            onChange={(mode) => update({ mode })}
          />
        </div>
        <TextField
          label={label}
          refusal={kind === 'token' ? field : new RegExp(`${field}|: (a|the) prefix `)}
          placeholder={all}
          value={subjects[kind] ?? ''}
          onChange={(text) => update({ subjects: { ...subjects, [kind]: text } })}
        />
        <div class="quota-fields">
          {shown.map((limit) => (
            <TextField
              key={limit}
              label={limits[limit].title}
              refusal={new RegExp(`^${limits[limit].title} must|${limit} must`)}
              placeholder="No limit"
              warning={parseFloat(inputOf(limit)) === 0 && '0 means no limit.'}
              hint={limit === 'MaxBytes' ? 'Such as 512 KiB or 10 MiB.' : undefined}
              value={inputOf(limit)}
              onChange={(text) => update({ inputs: { ...inputs, [limit]: text } })}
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
