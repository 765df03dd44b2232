import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { onLogout, onTokenChange } from '../api/token';
import { WriteScope, type Scope } from './WriteScope';

/** A modal dialog, open for as long as it is rendered. */
export function Dialog({
  title,
  wide,
  scope,
  onClose,
  children,
}: {
  title: string;
  wide?: boolean;
  /** Set it if the dialog writes to the cluster. */
  scope?: Scope;
  onClose: () => void;
  children: ComponentChildren;
}) {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    return () => dialog?.close(); // restores the focus
  }, []);
  return (
    <dialog
      ref={ref}
      class={wide ? 'wide' : undefined}
      aria-label={title}
      onCancel={(event) => event.target === ref.current && onClose()}
    >
      <div class="stack">
        <div>
          <h2>{title}</h2>
          {scope && <WriteScope scope={scope} />}
        </div>
        {children}
      </div>
    </dialog>
  );
}

interface Confirmation {
  title: string;
  detail: ComponentChildren;
  /** The confirming button's label. */
  action: string;
  /** The default is 'datacenter'. */
  scope?: Scope | 'none';
}

const pending = signal<Confirmation & { resolve: (confirmed: boolean) => void }>();

/** Asks before a destructive action. */
export const confirmAction = (confirmation: Confirmation) =>
  new Promise<boolean>((resolve) => (pending.value = { ...confirmation, resolve }));

function cancelConfirmation() {
  pending.peek()?.resolve(false);
  pending.value = undefined;
}

// After Back or Forward, the action could run in another datacenter.
addEventListener('popstate', cancelConfirmation);
onTokenChange(cancelConfirmation);
onLogout(cancelConfirmation);

export function ConfirmHost() {
  if (!pending.value) return null;
  const { title, detail, action, scope = 'datacenter', resolve } = pending.value;
  const finish = (confirmed: boolean) => {
    pending.value = undefined;
    resolve(confirmed);
  };
  return (
    <Dialog title={title} scope={scope === 'none' ? undefined : scope} onClose={() => finish(false)}>
      <div>{detail}</div>
      <div class="row end">
        <button onClick={() => finish(false)}>Cancel</button>
        <button class="danger" onClick={() => finish(true)}>
          {action}
        </button>
      </div>
    </Dialog>
  );
}
