import { apiPath } from '../../api/client';
import { useQuery } from '../../api/useQuery';
import { href } from '../../app/router';
import { formatBytes } from '../../components/format';
import { Card, Facts } from '../../components/Page';
import { sizeOf } from './encoding';
import type { Entry } from './store';

interface Session {
  Name: string;
  Node: string;
  TTL: string;
  Behavior: string;
}

export function KeyFacts({ entry }: { entry: Entry }) {
  // Without session:read, only the session's ID is shown.
  const session = useQuery<Session[] | null>(entry.Session ? apiPath`/v1/session/info/${entry.Session}` : null).data?.[0];
  return (
    <Card title="Details">
      <Facts
        facts={[
          ['Size', formatBytes(sizeOf(entry.Value))],
          ['Create index', entry.CreateIndex],
          ['Modify index', entry.ModifyIndex],
          ['Expires', entry.TTL && `${entry.TTL} after the last write`],
          ['Lock index', entry.LockIndex || ''],
          ['Locked by session', entry.Session && <code>{entry.Session}</code>],
          ['Session name', session?.Name],
          ['Session node', session && <a href={href('nodes', session.Node, 'lock-sessions')}>{session.Node}</a>],
          ['Session TTL', session?.TTL],
          ['When the session ends', session && (session.Behavior === 'delete' ? 'The key is deleted' : 'The lock is released')],
        ]}
      />
    </Card>
  );
}
