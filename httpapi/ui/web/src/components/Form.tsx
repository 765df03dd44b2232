import type { ComponentChildren, InputHTMLAttributes } from 'preact';
import { useId, useState } from 'preact/hooks';
import type { APIError } from '../api/client';
import { RefusalNotice, Refusals, useRefusal } from './Refusal';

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
  extends Control<string>, Pick<InputHTMLAttributes, 'required' | 'disabled' | 'placeholder' | 'pattern' | 'autofocus'> {
  hint?: string;
  secret?: boolean;
  /** Keeps surrounding white space, for a value or free text. Names, paths and IDs drop it. */
  exact?: boolean;
  /** Matches the errors of the form that are about this field. */
  refusal?: RegExp;
}

export function TextField({ label, hint, secret, exact, refusal: pattern, value, onChange, ...attributes }: TextFieldProps) {
  const id = useId();
  const refusal = useRefusal(pattern);
  // A new key in a stored folder whose name starts with a space must stay in that folder.
  const [indented] = useState(/^\s/.test(value));
  const clean = (text: string) => (exact ? text : indented ? text.trimEnd() : text.trim());
  // While the user types, a space at the end may become an inner one.
  const [typed, setTyped] = useState<string>();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        {...attributes}
        {...(secret ? { type: 'password' } : { type: 'text' })}
        id={id}
        value={typed !== undefined && clean(typed) === value ? typed : value}
        aria-describedby={refusal ? `${id}-refusal` : hint && `${id}-hint`}
        aria-invalid={refusal && true}
        autocomplete="off"
        spellcheck={false}
        onInput={({ currentTarget }) => {
          setTyped(currentTarget.value);
          onChange(clean(currentTarget.value));
        }}
        onBlur={() => setTyped(undefined)}
      />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
      <RefusalNotice id={`${id}-refusal`} refusal={refusal} />
    </div>
  );
}

/** Options are [value, title]. `compact` hides the label, for toolbars. */
export function Select<T extends string>({
  label,
  value,
  onChange,
  options,
  compact,
}: Control<T> & { options: [T, string][]; compact?: boolean }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id} class={compact ? 'visually-hidden' : undefined}>
        {label}
      </label>
      <select id={id} value={value} onChange={(event) => onChange(event.currentTarget.value as T)}>
        {options.map(([option, title]) => (
          <option key={option} value={option}>
            {title}
          </option>
        ))}
      </select>
    </div>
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
