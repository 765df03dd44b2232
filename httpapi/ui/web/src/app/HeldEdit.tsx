import { isEditHeld } from './edits';
import { useUnsavedGuard } from './router';

/** Says that the page has an unsaved edit which the current token may not see. */
export function HeldEdit() {
  const held = isEditHeld();
  useUnsavedGuard(held);
  if (!held) return null;
  return (
    <p class="notice info problems">Your unsaved edit is hidden. It returns when you log in with a token that may save it.</p>
  );
}
