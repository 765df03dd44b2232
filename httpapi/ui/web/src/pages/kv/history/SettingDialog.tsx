import { useState } from 'preact/hooks';
import { request } from '../../../api/client';
import { useAction } from '../../../api/useAction';
import { Dialog } from '../../../components/Dialog';
import { Form, TextField } from '../../../components/Form';
import { ErrorNotice } from '../../../components/States';
import { toast } from '../../../components/Toast';
import { typedPrefix } from '../paths';
import { historyPath, type Setting } from './api';

const mebibyte = 1 << 20;

/** Returns the setting that applies to a prefix now. */
const settingOf = (prefix: string, settings: Setting[]) =>
  settings.filter(({ Prefix }) => prefix.startsWith(Prefix)).sort((a, b) => b.Prefix.length - a.Prefix.length)[0];

/** An empty limit gives undefined. */
function parseLimit(label: string, input: string, unit = 1) {
  if (!input.trim()) return undefined;
  const limit = Math.ceil(Number(input) * unit);
  if (!Number.isSafeInteger(limit) || limit <= 0) throw new Error(`${label} must be a positive number.`);
  return limit;
}

interface Props {
  folder: string;
  /** The setting to edit. Without it, the dialog adds one. */
  setting?: Setting;
  settings: Setting[];
  onClose: () => void;
}

export function SettingDialog({ folder, setting, settings, onClose }: Props) {
  const [input, setInput] = useState(setting?.Prefix ?? folder);
  const prefix = setting?.Prefix ?? typedPrefix(input, folder);
  const [revisions, setRevisions] = useState(String(setting?.MaxRevisions ?? ''));
  const [age, setAge] = useState(setting?.MaxAge ?? '');
  const [size, setSize] = useState(setting ? String(setting.MaxBytes / mebibyte) : '');
  const { run, busy, error } = useAction();
  const effective = settingOf(prefix, settings);
  /** A limit that the user left alone or empty keeps the value that applies now, because a lower one deletes revisions. */
  async function save() {
    const current = settingOf(prefix, await request<Setting[]>('/v1/kv-history/settings'));
    if (!setting && current?.Prefix === prefix) throw new Error('This prefix already has a setting. Edit that one.');
    const limit = <K extends keyof Setting>(name: K, typed?: Setting[K]) =>
      typed === undefined || typed === setting?.[name] ? (current?.[name] ?? typed) : typed;
    const json = {
      MaxRevisions: limit('MaxRevisions', parseLimit('Revisions per key', revisions)),
      MaxAge: limit('MaxAge', age.trim() || undefined),
      MaxBytes: limit('MaxBytes', parseLimit('Total size', size, mebibyte)),
    };
    await request(historyPath('settings', prefix), { method: 'PUT', json });
    toast(`History is on for ${prefix || 'all keys'}`);
    onClose();
  }
  return (
    <Dialog scope="datacenter" title={setting ? 'Edit history limits' : 'Enable history'} onClose={onClose}>
      <Form error={error} onSubmit={() => run(save)}>
        <div class="notice warning">
          Anyone who can read a key can read its old values, including secrets. Revisions beyond these limits are deleted.
        </div>
        <TextField
          label="Prefix"
          refusal={/^This prefix|a prefix is not a pattern|is limited to \d+ prefixes/}
          placeholder="All keys"
          disabled={Boolean(setting)}
          value={input}
          onChange={setInput}
        />
        <TextField
          label="Revisions per key"
          refusal={/^Revisions per key|MaxRevisions/}
          placeholder={String(effective?.MaxRevisions ?? 20)}
          pattern="\s*\d*\s*"
          value={revisions}
          onChange={setRevisions}
        />
        <TextField
          label="Maximum age"
          refusal={/MaxAge/}
          placeholder={effective?.MaxAge ?? '720h'}
          hint="A duration such as 90m or 168h."
          value={age}
          onChange={setAge}
        />
        <TextField
          label="Total size in MiB"
          refusal={/^Total size|MaxBytes/}
          placeholder={String(effective ? effective.MaxBytes / mebibyte : 16)}
          hint="For all revisions under the prefix."
          value={size}
          onChange={setSize}
        />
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
