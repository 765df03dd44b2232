import type { ComponentChildren, InputHTMLAttributes } from 'preact';
import { useId } from 'preact/hooks';

interface Control<T> {
  label: string;
  value: T;
  onChange: (value: T) => void;
}

export function Form({ onSubmit, children }: { onSubmit: () => void; children: ComponentChildren }) {
  return (
    <form
      class="stack"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit();
      }}
    >
      {children}
    </form>
  );
}

type TextFieldProps = Control<string> & { hint?: string; secret?: boolean } & Pick<
    InputHTMLAttributes,
    'required' | 'disabled' | 'placeholder' | 'pattern' | 'autofocus'
  >;

export function TextField({ label, hint, secret, onChange, ...attributes }: TextFieldProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        {...attributes}
        {...(secret ? { type: 'password' } : { type: 'text' })}
        id={id}
        aria-describedby={hint && `${id}-hint`}
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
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
