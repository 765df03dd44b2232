import type { ComponentChildren, InputHTMLAttributes } from 'preact';
import { useState } from 'preact/hooks';
import type { APIError } from '../api/client';
import { Field, type FieldProps } from './Field';
import { Refusals } from './Refusal';

interface Control<T> {
  label: string;
  value: T;
  onChange: (value: T) => void;
}

/** A field shows `error` if its `refusal` matches. Otherwise the form's ErrorNotice does. */
export function Form({ error, onSubmit, children }: { error?: APIError; onSubmit: () => void; children: ComponentChildren }) {
  return (
    <form
      class="stack"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit();
      }}
    >
      <Refusals error={error}>{children}</Refusals>
    </form>
  );
}

interface TextFieldProps
  extends
    Control<string>,
    FieldProps,
    Pick<InputHTMLAttributes, 'required' | 'disabled' | 'placeholder' | 'pattern' | 'title' | 'autofocus'> {
  /** The ID of a datalist with suggestions. */
  list?: string;
  secret?: boolean;
  /** Keeps surrounding white space, for a value or free text. Names, paths and IDs drop it. */
  exact?: boolean;
}

export function TextField({ label, hint, warning, refusal, secret, exact, value, onChange, ...attributes }: TextFieldProps) {
  // A new key in a stored folder whose name starts with a space must stay in that folder.
  const [indented] = useState(/^\s/.test(value));
  const clean = (text: string) => (exact ? text : indented ? text.trimEnd() : text.trim());
  // While the user types, a space at the end may become an inner one. Spaces alone are dropped, so that `required` sees an empty field.
  const [typed, setTyped] = useState<{ text: string }>();
  return (
    <Field label={label} hint={hint} warning={warning} refusal={refusal}>
      {(control) => (
        <input
          {...attributes}
          {...control}
          {...(secret ? { type: 'password', list: undefined } : { type: 'text' })}
          value={value && typed && clean(typed.text) === value ? typed.text : value}
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => {
            setTyped({ text: currentTarget.value });
            onChange(clean(currentTarget.value));
          }}
          onBlur={() => setTyped(undefined)}
        />
      )}
    </Field>
  );
}

/** Options are [value, title]. */
export function Select<T extends string>({
  value,
  onChange,
  options,
  ...field
}: Control<T> & FieldProps & { options: [T, string][] }) {
  return (
    <Field {...field}>
      {(control) => (
        <select {...control} value={value} onChange={(event) => onChange(event.currentTarget.value as T)}>
          {options.map(([option, title]) => (
            <option key={option} value={option}>
              {title}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

export function Checkbox({ label, value, onChange }: Control<boolean>) {
  return (
    <label class="row">
      <input type="checkbox" checked={value} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  );
}

export function Search({ label, value, onChange }: Control<string>) {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={value}
      onInput={(event) => onChange(event.currentTarget.value)}
    />
  );
}

/** Reports whether every word of the search occurs in one of the fields, ignoring case. */
export function matches(search: string, ...fields: (string | string[] | null | undefined)[]) {
  const text = fields.flat().join('\n').toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}
