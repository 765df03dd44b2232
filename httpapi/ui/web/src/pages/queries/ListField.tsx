import { useId, useState } from 'preact/hooks';

interface Props<T> {
  label: string;
  hint: string;
  initial?: T | null;
  onChange: (value: T) => void;
}

/** Edits a list with one item per line, because tags and metadata may contain commas. */
export function ListField({ label, hint, initial, onChange }: Props<string[]>) {
  const id = useId();
  const [text, setText] = useState(initial?.join('\n') ?? '');
  function update(next: string) {
    setText(next);
    onChange(
      next
        .split('\n')
        .map((line) => line.trim())
        .filter(Boolean),
    );
  }
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea
        id={id}
        aria-describedby={`${id}-hint`}
        spellcheck={false}
        rows={Math.max(2, text.split('\n').length)}
        value={text}
        onInput={(event) => update(event.currentTarget.value)}
      />
      <small id={`${id}-hint`}>{hint}</small>
    </div>
  );
}

function splitPair(line: string) {
  const [key = '', ...value] = line.split('=');
  return [key.trim(), value.join('=').trim()] as const;
}

export function MetadataField({ label, initial, onChange }: Omit<Props<Record<string, string>>, 'hint'>) {
  return (
    <ListField
      label={label}
      hint="One key=value per line."
      initial={Object.entries(initial ?? {}).map((pair) => pair.join('='))}
      onChange={(lines) => onChange(Object.fromEntries(lines.map(splitPair)))}
    />
  );
}
