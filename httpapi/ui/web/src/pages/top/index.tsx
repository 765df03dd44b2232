import { useRef, useState } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { useQueryParam } from '../../app/router';
import { Select } from '../../components/Form';
import { count, formatTime } from '../../components/format';
import { Card, Facts, Page } from '../../components/Page';
import { QueryState } from '../../components/States';
import type { Quota } from '../quotas/quotas';
import { QueueCard } from './QueueCard';
import { RankingCard } from './RankingCard';
import { measures, rankings, type Report } from './report';
import './top.css';

function Summary({ report: { Servers, Total, WindowSeconds } }: { report: Report }) {
  const missing = Servers.filter(({ Error }) => Error);
  return (
    <>
      {missing.length > 0 && (
        <div class="notice warning" role="alert">
          <strong>The figures leave out {count(missing.length, 'unreachable server')}</strong>
          {missing.map(({ Name, Error }) => (
            <span key={Name}>
              {Name}: {Error}
            </span>
          ))}
        </div>
      )}
      <Card>
        <Facts
          facts={[
            ['Period', `Last ${WindowSeconds} s`],
            ['Servers', `${Servers.length - missing.length} of ${Servers.length}`],
            ...measures.map(({ field, title, format }): [string, string] => [
              field === 'Blocking' ? 'Open blocking queries and streams' : title,
              format(Total[field]),
            ]),
          ]}
        />
      </Card>
    </>
  );
}

export default function Top() {
  const [sort, setSort] = useQueryParam('sort');
  const [paused, setPaused] = useState(false);
  const sortedBy = measures.find((measure) => measure.sort === sort) ?? measures[0];
  const live = useQuery<Report>(paused ? null : '/v1/operator/top', { params: { sort: sortedBy.sort }, poll: 3000 });
  const quotaList = useQuery<Quota[]>('/v1/operator/quota', { poll: 3000 });
  const quotas = quotaList.data ?? (quotaList.error && []);
  // The last report stays while the page is paused or another order loads.
  const last = useRef(live);
  if (live.data || live.error) last.current = live;
  const query = last.current;
  function sortBy(value: string) {
    setSort(value);
    setPaused(false); // the servers choose the heaviest rows for each order
  }
  return (
    <Page
      title="Top"
      subtitle={
        paused && query.updated
          ? `Paused. As of ${formatTime(query.updated)}`
          : 'The heaviest callers and what they ask for, across all servers'
      }
      actions={
        <>
          <Select
            compact
            label="Sort by"
            value={sortedBy.sort}
            options={measures.map(({ sort }) => [sort, `By ${sort}`])}
            onChange={sortBy}
          />
          <button disabled={!query.data} onClick={() => setPaused(!paused)}>
            {paused ? 'Resume' : 'Pause'}
          </button>
        </>
      }
    >
      <QueryState query={query}>
        {(report) => (
          <div class="stack top">
            <Summary report={report} />
            <QueueCard report={report} />
            {rankings.map((ranking) => (
              <RankingCard key={ranking.field} {...{ ranking, report, quotas, sortedBy }} onSort={({ sort }) => sortBy(sort)} />
            ))}
          </div>
        )}
      </QueryState>
    </Page>
  );
}
