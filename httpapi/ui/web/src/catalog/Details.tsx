import { route } from '../app/router';
import { settings } from '../app/settings';
import { CopyButton } from '../components/CopyButton';
import { Card, Facts } from '../components/Page';
import type { Meta } from './types';

export function Copyable({ label, text }: { label: string; text: string }) {
  return (
    <span class="row">
      <code>{text}</code>
      <CopyButton label={label} text={text} />
    </span>
  );
}

// A dot in a service name would be read as a tag.
const validDNSName = { service: /^[\w-]{1,63}$/, node: /^[\w-]{1,63}(\.[\w-]{1,63})*$/ };

export function DNSName({ kind, name }: { kind: 'service' | 'node'; name: string }) {
  if (!validDNSName[kind].test(name)) return <span class="muted">The name is not valid in DNS</span>;
  return <Copyable label="DNS name" text={[name, kind, route.value.dc, settings.Domain.replace(/^\.|\.$/g, '')].join('.')} />;
}

export function Pairs({ title, pairs }: { title: string; pairs: Meta }) {
  const entries = Object.entries(pairs ?? {});
  return (
    <Card title={title}>
      {entries.length ? (
        <Facts facts={entries.map(([key, value]) => [key, value ? <code>{value}</code> : <span class="muted">Empty</span>])} />
      ) : (
        <p class="muted">None</p>
      )}
    </Card>
  );
}
