import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { RefusalNotice, useRefusal } from './Refusal';

export interface FieldProps {
  label: string;
  /** Hides the label, for toolbars. */
  compact?: boolean;
  hint?: string;
  /** Says why a value that the servers accept probably does not do what the user means. It does not prevent a save. */
  warning?: string | false;
  /** Matches the errors of the form that are about this field. A string must occur in them. */
  refusal?: RegExp | string;
}

interface ControlAttributes {
  id: string;
  'aria-describedby'?: string;
  'aria-invalid'?: true;
}

/** Puts a label above a control, and its hint and its refusal or warning below it. */
export function Field({
  label,
  compact,
  hint,
  warning,
  refusal: pattern,
  children,
}: FieldProps & { children: (control: ControlAttributes) => ComponentChildren }) {
  const id = useId();
  const refusal = useRefusal(pattern);
  const description = refusal || warning ? `${id}-notice` : hint && `${id}-hint`;
  return (
    <div class="field">
      <label for={id} class={compact ? 'visually-hidden' : undefined}>
        {label}
      </label>
      {children({ id, 'aria-describedby': description, 'aria-invalid': refusal && true })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
      <RefusalNotice id={`${id}-notice`} refusal={refusal} />
      {warning && !refusal && (
        <div id={`${id}-notice`} class="notice warning" role="status">
          {warning}
        </div>
      )}
    </div>
  );
}
