import { useState } from 'preact/hooks';
import { TextField } from '../../components/Form';
import { useDatacenterWarning } from '../../components/useDatacenterWarning';
import type { Item } from './types';

export function DescriptionField({ draft, update }: { draft: Item; update: (change: Item) => void }) {
  return (
    <TextField label="Description" exact value={draft.Description ?? ''} onChange={(Description) => update({ Description })} />
  );
}

const split = (text: string) => text.split(/[\s,]+/).filter(Boolean);

export function DatacentersField({
  value,
  disabled,
  onChange,
}: {
  value?: string[] | null;
  disabled?: boolean;
  onChange: (value: string[]) => void;
}) {
  const [typed, setTyped] = useState(''); // keeps a trailing comma while the user types
  const text = value?.join(', ') ?? '';
  const warning = useDatacenterWarning(value);
  return (
    <TextField
      label="Datacenters"
      warning={warning}
      placeholder="All, or a list such as dc1, dc2"
      disabled={disabled}
      value={split(typed).join(', ') === text ? typed : text}
      onChange={(input) => {
        setTyped(input);
        onChange(split(input));
      }}
    />
  );
}
