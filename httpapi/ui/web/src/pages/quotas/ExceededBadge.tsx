import { Badge } from '../../components/Badge';
import type { Quota } from './quotas';

/** Shows how many requests a quota refused recently, or would have refused. */
export function ExceededBadge({ quota: { Mode, Exceeded } }: { quota: Quota }) {
  if (!Exceeded) return null;
  return (
    <Badge tone={Mode === 'report' ? 'warning' : 'critical'}>
      {Exceeded.toLocaleString()} {Mode === 'report' ? 'over the limit' : 'refused'} recently
    </Badge>
  );
}
