import { href } from '../../app/router';
import type { Check } from './check';

/** Links to the service of a check, and to its instance if that has another name. */
export function ServiceCell({ check: { Node, ServiceName, ServiceID } }: { check: Check }) {
  if (!ServiceName) return <>–</>;
  return (
    <div class="overview-service">
      <a href={href('services', ServiceName)}>{ServiceName}</a>
      {ServiceID !== ServiceName && (
        <div class="muted">
          Instance <a href={href('services', ServiceName, 'instances', Node, ServiceID)}>{ServiceID}</a>
        </div>
      )}
    </div>
  );
}
