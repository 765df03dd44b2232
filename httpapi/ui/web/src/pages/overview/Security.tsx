import { useQuery } from '../../api/useQuery';
import { settings } from '../../app/settings';
import { Empty } from '../../components/States';
import { QueryCard } from './QueryCard';

interface Finding {
  Key: string;
  Text: string;
  /** The configuration that fixes it. */
  Close: string;
}

export function Security() {
  const query = useQuery<Finding[]>('/v1/agent/security', { poll: 60_000, stopIfDenied: true });
  return (
    <QueryCard title={`Security findings on ${settings.Node}`} query={query} needs="agent:read">
      {(findings) =>
        findings.length === 0 ? (
          <Empty title="No insecure settings found" />
        ) : (
          findings.map(({ Key, Text, Close }) => (
            <details key={Key + Text}>
              <summary>{Text}</summary>
              <pre>{Close}</pre>
            </details>
          ))
        )
      }
    </QueryCard>
  );
}
