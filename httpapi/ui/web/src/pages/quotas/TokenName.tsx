import { useEffect, useState } from 'preact/hooks';
import { apiPath, request, toAPIError } from '../../api/client';
import { href } from '../../app/router';
import { settings } from '../../app/settings';
import { anonymousID } from '../../auth/denial';
import { isUnknownToken } from '../../auth/session';
import { Badge } from '../../components/Badge';

interface Lookup {
  description?: string;
  missing?: boolean;
}

/** Reads a token once. Without acl:read, nothing is known about it. */
function useToken(id: string): Lookup {
  const [state, setState] = useState<Lookup & { id?: string }>({});
  useEffect(() => {
    if (!settings.ACLs) return;
    const controller = new AbortController();
    request<{ Description: string }>(apiPath`/v1/acl/token/${id}`, { signal: controller.signal }).then(
      (token) => setState({ id, description: token.Description }),
      (error) => setState({ id, missing: isUnknownToken(toAPIError(error)) }),
    );
    return () => controller.abort();
  }, [id]);
  if (!settings.ACLs) return { missing: id !== anonymousID };
  return state.id === id ? state : {};
}

/** Names a token by its description and accessor ID, and warns if it does not exist. */
export function TokenName({ id }: { id: string }) {
  const { description, missing } = useToken(id.toLowerCase());
  if (missing)
    return (
      <>
        <code>{id}</code> <Badge tone="warning">No token has this ID</Badge>
      </>
    );
  return (
    <>
      <a href={href('acls', 'tokens', id)}>{description || <code>{id}</code>}</a>
      {description && (
        <div>
          <small>{id}</small>
        </div>
      )}
    </>
  );
}
