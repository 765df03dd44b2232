import { signal } from '@preact/signals';

const warning = signal('');

/** Shows a consequence of an action that succeeded. Unlike a toast, it stays until the user dismisses it. */
export const warn = (text: string) => void (warning.value = text);

export function WarningHost() {
  return (
    <div aria-live="polite">
      {warning.value && (
        <div class="notice warning page-warning">
          {warning.value}
          <button class="small" onClick={() => warn('')}>
            Dismiss
          </button>
        </div>
      )}
    </div>
  );
}
