import type { ComponentChildren } from 'preact';
import type { APIError } from '../../api/client';
import { href } from '../../app/router';
import { formatDuration, formatTime } from '../../components/format';
import { NodeLink } from '../../components/NodeLink';
import { Table } from '../../components/Table';
import { checkStatus, isMaintenance } from '../health';
import { StatusBadge } from '../Status';
import { eventKey, eventTime, type HealthEvent } from './events';
import '../catalog.css';
import './history.css';

function Change({ event }: { event: HealthEvent }) {
  const { Type, CheckID, From, To } = event;
  const badge = (Status: string) => <StatusBadge status={checkStatus({ CheckID, Status })} />;
  if (!CheckID) return <>{`${event.ServiceID ? 'Instance' : 'Node'} ${Type === 'register' ? 'registered' : 'deregistered'}`}</>;
  if (isMaintenance(event) && Type !== 'transition')
    return (
      <>
        {badge(To)} {Type === 'register' ? 'started' : 'ended'}
      </>
    );
  if (Type === 'register') return <>Check registered as {badge(To)}</>;
  if (Type === 'deregister') return <>Check deregistered</>;
  return (
    <>
      {badge(From)} to {badge(To)}
    </>
  );
}

function Owner({ event: { Node, ServiceName, ServiceID } }: { event: HealthEvent }) {
  if (!ServiceID) return <NodeLink node={Node} />;
  return (
    <>
      <a class="node-name" title={ServiceID} href={href('services', ServiceName, 'instances', Node, ServiceID)}>
        {ServiceID}
      </a>
      <div class="catalog-excerpt">on {Node}</div>
    </>
  );
}

interface Props {
  label: string;
  events: HealthEvent[];
  /** Leave out the instance or node, because it is the same in every row. */
  oneOwner?: boolean;
  empty: ComponentChildren;
}

export function EventTable({ label, events, oneOwner, empty }: Props) {
  const ownerColumn = { title: 'Instance or node', cell: (event: HealthEvent) => <Owner event={event} /> };
  return (
    <Table
      label={label}
      rows={events}
      rowKey={eventKey}
      empty={empty}
      columns={[
        {
          title: 'Time',
          cell: (e) => (
            <>
              <time dateTime={e.Time} title={formatTime(e.Time)}>
                {formatDuration(Date.now() - eventTime(e))} ago
              </time>
              <div class="history-age wide-only">{formatTime(e.Time)}</div>
            </>
          ),
        },
        {
          title: 'Change',
          class: 'history-change',
          cell: (e) => (
            <>
              <Change event={e} />
              <div class="narrow-only">{e.CheckName || e.CheckID}</div>
            </>
          ),
        },
        ...(oneOwner ? [] : [ownerColumn]),
        {
          title: 'Check',
          class: 'wide-only',
          cell: (e) => (
            <>
              {e.CheckName || e.CheckID}
              <div class="catalog-excerpt" title={e.Output}>
                {e.Output}
              </div>
            </>
          ),
        },
      ]}
    />
  );
}

/** The history is off until an upgrade is finalized and can be disabled, so its error is a hint and not an alert. */
export function HistoryUnavailable({ error }: { error: APIError }) {
  return <p class="muted">The health history is unavailable: {error.message}</p>;
}
