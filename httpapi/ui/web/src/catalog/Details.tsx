import { route } from '../app/router';
import { settings } from '../app/settings';
import { CopyButton } from '../components/CopyButton';
import { Card, Facts } from '../components/Page';
import { formatWeights, instanceAddress, instanceLocality } from './names';
import type { Entry, Meta } from './types';

export function Copyable({ label, text }: { label: string; text: string }) {
  return (
    <span class="row">
      <code>{text}</code>
      <CopyButton label={label} text={text} />
    </span>
  );
}

/** An instance's address for a table, with its locality and any weights other than the default. */
export function AddressCell({ entry }: { entry: Entry }) {
  const { Passing = 1, Warning = 1 } = entry.Service.Weights ?? {};
  const locality = instanceLocality(entry);
  return (
    <>
      <code>{instanceAddress(entry)}</code>
      {locality && <div class="catalog-excerpt">{locality}</div>}
      {(Passing !== 1 || Warning !== 1) && <div class="catalog-excerpt">Weight {formatWeights(entry.Service)}</div>}
    </>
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
