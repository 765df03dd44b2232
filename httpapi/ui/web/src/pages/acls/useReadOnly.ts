import { useEffect, useState } from 'preact/hooks';
import { request } from '../../api/client';

/** Reports whether the user's token is known to lack acl:write. */
export function useReadOnly() {
  const [readOnly, setReadOnly] = useState(false);
  useEffect(() => {
    request<{ Allow: boolean }[]>('/v1/internal/acl/authorize', {
      method: 'POST',
      json: [{ Resource: 'acl', Access: 'write' }],
    }).then(
      ([decision]) => setReadOnly(!decision?.Allow),
      () => setReadOnly(false), // the page's own requests report the error
    );
  }, []);
  return readOnly;
}
