import { useState } from 'preact/hooks';
import { useQuery } from '../../../api/useQuery';
import { TextField } from '../../../components/Form';
import { isDotKey, kvPath } from '../store';
import type { History, Setting } from './api';

interface Props {
  /** The key that is written, or with `recursive` the folder. */
  name: string;
  recursive?: boolean;
  onChange: (note: string) => void;
}

function useHistoryOn(name: string, recursive?: boolean) {
  const settings = useQuery<Setting[] | null>('/v1/kv-history/settings', { optional: true }).data;
  const listed = settings?.some(({ Prefix }) => name.startsWith(Prefix) || (recursive && Prefix.startsWith(name)));
  // ACLs hide the setting of a wider prefix than the token may read, but the history of the folder's own key names it.
  const folder = name.slice(0, name.lastIndexOf('/') + 1) || name;
  const path = listed === false && folder && !isDotKey(folder) ? kvPath(folder) : null;
  const inherited = useQuery<History | null>(path, { params: { history: true }, optional: true }).data?.Setting;
  return listed || Boolean(inherited);
}

/** Asks for a change note, if history is on and would retain it. */
export function NoteField({ name, recursive, onChange }: Props) {
  const [note, setNote] = useState('');
  if (!useHistoryOn(name, recursive)) return null;
  function change(text: string) {
    setNote(text);
    onChange(text);
  }
  return (
    <TextField
      label="Change note"
      exact
      hint="Optional. Shown in the history; at most 256 bytes."
      value={note}
      onChange={change}
    />
  );
}
