import { href } from '../../app/router';
import '../../catalog/catalog.css';
import type { Check } from './check';

/** Links to the service of a check, and to its instance if that has another name. */
export function ServiceCell({ check: { Node, ServiceName, ServiceID } }: { check: Check }) {
  if (!ServiceName) return <span class="muted">All on the node</span>;
  return (
    <>
      <a class="catalog-name" href={href('services', ServiceName)}>
        {ServiceName}
      </a>
      {ServiceID !== ServiceName && (
        <div class="muted">
          Instance{' '}
          <a class="node-name" title={ServiceID} href={href('services', ServiceName, 'instances', Node, ServiceID)}>
            {ServiceID}
          </a>
        </div>
      )}
    </>
  );
}
