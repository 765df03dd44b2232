import { useState } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { hrefIn } from '../../app/router';
import { sortedTags } from '../../catalog/sorting';
import { Badge, Tags } from '../../components/Badge';
import { Form, TextField } from '../../components/Form';
import { count } from '../../components/format';
import { Card } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { Table } from '../../components/Table';
import { queryPath, type PreparedQuery } from './queries';

interface Instance {
  Node: { Node: string; Address: string };
  Service: { ID: string; Service: string; Address: string; Port: number; Tags: string[] | null };
  Checks: { Status: string }[] | null;
}

interface Result {
  Service: string;
  Datacenter: string;
  Failovers: number;
  Nodes: Instance[];
}

function address({ Node, Service }: Instance) {
  const host = Service.Address || Node.Address;
  return Service.Port ? `${host.includes(':') ? `[${host}]` : host}:${Service.Port}` : host;
}

function health({ Checks }: Instance) {
  const worst = (['critical', 'warning'] as const).find((status) => Checks?.some(({ Status }) => Status === status)) ?? 'passing';
  return <Badge tone={worst}>{worst}</Badge>;
}

function Instances({ result: { Service, Datacenter, Failovers, Nodes } }: { result: Result }) {
  return (
    <>
      <p role="status">
        {count(Nodes.length, 'instance')} of {Service} in {Datacenter}
        {Failovers > 0 && `, after ${count(Failovers, 'failover')}`}
      </p>
      <Table
        label="Instances"
        rows={Nodes}
        rowKey={(row) => `${row.Node.Node}/${row.Service.ID}`}
        columns={[
          {
            title: 'Instance',
            cell: (row) => (
              <a href={hrefIn(Datacenter, 'services', row.Service.Service, 'instances', row.Node.Node, row.Service.ID)}>
                {row.Service.ID}
              </a>
            ),
          },
          { title: 'Health', cell: health },
          { title: 'Address', cell: (row) => <code>{address(row)}</code> },
          {
            title: 'Node',
            class: 'wide-only',
            cell: (row) => <a href={hrefIn(Datacenter, 'nodes', row.Node.Node)}>{row.Node.Node}</a>,
          },
          { title: 'Tags', class: 'wide-only', cell: (row) => <Tags tags={sortedTags(row.Service.Tags)} /> },
        ]}
        empty={<Empty title="No instances match">Check the filters, the health checks and the token's permissions.</Empty>}
      />
    </>
  );
}

/** Executes a plain query at once. A template needs a name first. */
export function Execute({ query }: { query: PreparedQuery }) {
  const isTemplate = Boolean(query.Template.Type);
  const [name, setName] = useState(isTemplate ? query.Name : query.ID);
  const [executed, setExecuted] = useState(isTemplate ? null : name);
  const result = useQuery<Result>(executed && `${queryPath(executed)}/execute`);
  function execute() {
    setExecuted(name);
    result.reload();
  }
  return (
    <Form onSubmit={execute}>
      <Card title="Results" actions={<button class="primary">Execute</button>}>
        {isTemplate && (
          <TextField
            required
            label="Name to look up"
            hint="The query with this exact name runs, or else the template with the longest matching prefix."
            value={name}
            onChange={setName}
          />
        )}
        {executed && <QueryState query={result}>{(data) => <Instances result={data} />}</QueryState>}
      </Card>
    </Form>
  );
}
