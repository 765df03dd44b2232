import { useState } from 'preact/hooks';
import { toAPIError, type APIError } from './client';
import { refreshPolls } from './connection';

/** Tracks a write, so that a form can disable its buttons and show the error while keeping its input. */
export function useAction() {
  const [state, setState] = useState<{ busy: boolean; error?: APIError }>({ busy: false });
  const run = (action: () => Promise<unknown>) => {
    setState({ busy: true });
    action()
      .finally(refreshPolls)
      .then(
        () => setState({ busy: false }),
        (error) => setState({ busy: false, error: toAPIError(error) }),
      );
  };
  return { ...state, run };
}
