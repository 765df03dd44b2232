import { useState } from 'preact/hooks';
import { Checkbox, TextField } from '../../components/Form';
import { Card } from '../../components/Page';
import { useDatacenterWarning } from '../../components/useDatacenterWarning';
import { ListField, MetadataField } from './ListField';
import type { Failover, ServiceQuery } from './queries';

const parseTarget = (line: string) => (line.startsWith('peer:') ? { Peer: line.slice('peer:'.length) } : { Datacenter: line });

/** Matches the refusal of a template expression in a field. */
const refusalOf = (field: keyof ServiceQuery) => new RegExp(`' in Service\\.${field}\\b`);

function FailoverFields({ value, onChange }: { value: Failover; onChange: (value: Failover) => void }) {
  // Targets cannot be combined with the other two fields.
  const [targets] = useState(value.Targets?.map(({ Peer, Datacenter = '' }) => (Peer ? `peer:${Peer}` : Datacenter)));
  const [nearest, setNearest] = useState(String(value.NearestN ?? 0));
  const warning = useDatacenterWarning(
    value.Targets?.length ? value.Targets.flatMap(({ Datacenter }) => Datacenter || []) : value.Datacenters,
  );
  function updateNearest(text: string) {
    setNearest(text);
    onChange({ ...value, NearestN: Number(text) });
  }
  if (targets?.length)
    return (
      <ListField
        label="Failover targets"
        hint="One datacenter per line, tried in order."
        warning={warning}
        initial={targets}
        onChange={(lines) => onChange({ ...value, Targets: lines.map(parseTarget) })}
      />
    );
  return (
    <div class="grid">
      <TextField
        label="Nearest datacenters"
        refusal="NearestN"
        hint="How many to try first, by round-trip time."
        pattern="\d*"
        value={nearest}
        onChange={updateNearest}
      />
      <ListField
        label="Further datacenters"
        hint="One per line, tried in order."
        warning={warning}
        initial={value.Datacenters}
        onChange={(Datacenters) => onChange({ ...value, Datacenters })}
      />
    </div>
  );
}

export function ServiceFields({ value, onChange }: { value: ServiceQuery; onChange: (value: ServiceQuery) => void }) {
  const set =
    <K extends keyof ServiceQuery>(field: K) =>
    (next: ServiceQuery[K]) =>
      onChange({ ...value, [field]: next });
  return (
    <>
      <Card title="Instances">
        <div class="grid">
          <TextField required label="Service" refusal={refusalOf('Service')} value={value.Service} onChange={set('Service')} />
          <TextField
            label="Sort by distance from"
            refusal={refusalOf('Near')}
            hint="A node name, _agent or _ip. Leave empty for random order."
            value={value.Near}
            onChange={set('Near')}
          />
        </div>
        <div class="grid">
          <ListField
            label="Tags"
            refusal={refusalOf('Tags')}
            hint="One per line. Start with ! to exclude a tag."
            initial={value.Tags}
            onChange={set('Tags')}
          />
          <ListField
            label="Ignored checks"
            refusal={refusalOf('IgnoreCheckIDs')}
            hint="One check ID per line."
            initial={value.IgnoreCheckIDs}
            onChange={set('IgnoreCheckIDs')}
          />
        </div>
        <div class="grid">
          <MetadataField
            label="Service metadata"
            refusal={refusalOf('ServiceMeta')}
            initial={value.ServiceMeta}
            onChange={set('ServiceMeta')}
          />
          <MetadataField
            label="Node metadata"
            refusal={refusalOf('NodeMeta')}
            initial={value.NodeMeta}
            onChange={set('NodeMeta')}
          />
        </div>
        <div class="grid">
          <Checkbox label="Only passing instances" value={value.OnlyPassing} onChange={set('OnlyPassing')} />
          <Checkbox label="Only mesh-capable instances" value={value.Connect} onChange={set('Connect')} />
        </div>
      </Card>
      <Card title="Failover">
        <FailoverFields value={value.Failover} onChange={set('Failover')} />
      </Card>
    </>
  );
}
