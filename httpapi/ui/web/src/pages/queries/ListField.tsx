import { useState } from 'preact/hooks';
import { Field, type FieldProps } from '../../components/Field';

interface Props<T> extends FieldProps {
  initial?: T | null;
  onChange: (value: T) => void;
}

/** Edits a list with one item per line, because tags and metadata may contain commas. */
export function ListField({ initial, onChange, ...field }: Props<string[]>) {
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
    <Field {...field}>
      {(control) => (
        <textarea
          {...control}
          spellcheck={false}
          rows={Math.max(2, text.split('\n').length)}
          value={text}
          onInput={(event) => update(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

function splitPair(line: string) {
  const [key = '', ...value] = line.split('=');
  return [key.trim(), value.join('=').trim()] as const;
}

export function MetadataField({ initial, onChange, ...field }: Props<Record<string, string>>) {
  const [lines, setLines] = useState(Object.entries(initial ?? {}).map((pair) => pair.join('=')));
  const unpaired = lines.find((line) => !line.includes('='));
  function update(next: string[]) {
    setLines(next);
    onChange(Object.fromEntries(next.map(splitPair)));
  }
  return (
    <ListField
      {...field}
      hint="One key=value per line."
      warning={unpaired && `“${unpaired}” has no =, so all of it is the key. Write key=value.`}
      initial={lines}
      onChange={update}
    />
  );
}
