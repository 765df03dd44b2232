import type { ComponentChildren } from 'preact';
import { useAllowed, type Permission } from './permissions';
import { loginOpen } from './session';

/** Shows an action only if the user's token has all of the permissions, or with `any` one of them. */
export function IfAllowed({ to, any, children }: { to: Permission[]; any?: boolean; children: ComponentChildren }) {
  return useAllowed(to, any) ? <>{children}</> : null;
}

/** Explains why a form has no save button. */
export function ReadOnlyNotice({ needs: [resource] }: { needs: Permission }) {
  return (
    <div class="row">
      <span class="muted">Read-only: your token lacks the {resource}:write permission.</span>
      <button type="button" class="small" onClick={() => (loginOpen.value = true)}>
        Use another token
      </button>
    </div>
  );
}
