import { useLayoutEffect, useState } from 'preact/hooks';

/** Aborts when the dialog closes. This stops the remaining steps of a write, which could otherwise reach another datacenter. */
export function useCloseSignal() {
  const [controller] = useState(() => new AbortController());
  useLayoutEffect(() => () => controller.abort(new Error('the dialog was closed.')), [controller]);
  return controller.signal;
}
