import { useQuery } from '../../api/useQuery';
import { sameName } from '../../catalog/names';
import { SearchTable } from '../../catalog/SearchTable';
import { NodeLink } from '../../components/NodeLink';
import { Card, Facts } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';

interface Coordinate {
  Node: string;
  Segment: string;
  Coord: { Vec: number[]; Height: number; Adjustment: number };
}

/** The Vivaldi distance in seconds. Adjustments apply only if the result stays positive. */
function distance({ Coord: a }: Coordinate, { Coord: b }: Coordinate) {
  const raw = Math.hypot(...a.Vec.map((x, i) => x - (b.Vec[i] ?? 0))) + a.Height + b.Height;
  const adjusted = raw + a.Adjustment + b.Adjustment;
  return adjusted > 0 ? adjusted : raw;
}

function nearestFirst(node: string, all: Coordinate[]) {
  const origin = all.find((c) => sameName(c.Node, node));
  if (!origin) return [];
  return all
    .filter((c) => c !== origin && c.Segment === origin.Segment)
    .map((c) => ({ node: c.Node, rtt: distance(origin, c) }))
    .sort((a, b) => a.rtt - b.rtt);
}

const format = (seconds: number) => `${(seconds * 1000).toFixed(2)} ms`;

export function RoundTripTimes({ node }: { node: string }) {
  const query = useQuery<Coordinate[]>('/v1/coordinate/nodes', { blocking: true });
  const rows = nearestFirst(node, query.data ?? []);
  const at = (index: number) => rows.at(index)?.rtt ?? 0;
  const middle = (rows.length - 1) / 2;
  const median = (at(Math.floor(middle)) + at(Math.ceil(middle))) / 2;
  return (
    <QueryState query={query}>
      {() => (
        <>
          {rows.length > 0 && (
            <Card title="Estimated from network coordinates">
              <Facts
                facts={[
                  ['Minimum', format(at(0))],
                  ['Median', format(median)],
                  ['Maximum', format(at(-1))],
                ]}
              />
            </Card>
          )}
          <SearchTable
            label="Nodes"
            rows={rows}
            rowKey={(row) => row.node}
            terms={(row) => [row.node]}
            columns={[
              { title: 'Node', cell: (row) => <NodeLink node={row.node} tab="round-trip-time" /> },
              {
                title: 'Relative to the maximum',
                class: 'wide-only',
                cell: (row) => <meter class="catalog-rtt" aria-label={row.node} max={at(-1)} value={row.rtt} />,
              },
              { title: 'Round-trip time', class: 'end', cell: (row) => format(row.rtt) },
            ]}
            empty={
              <Empty title="No round-trip times">
                This node and at least one other must run an agent that has reported its network coordinate.
              </Empty>
            }
          />
        </>
      )}
    </QueryState>
  );
}
