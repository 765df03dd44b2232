import { useLayoutEffect } from 'preact/hooks';

/** Calls `save` on Ctrl+S or Cmd+S, unless a dialog is open. */
export function useSaveShortcut(save: () => void) {
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent) => {
      if (event.key !== 's' || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      if (!document.querySelector('dialog[open]')) save();
    };
    addEventListener('keydown', listener);
    return () => removeEventListener('keydown', listener);
  }, [save]);
}
