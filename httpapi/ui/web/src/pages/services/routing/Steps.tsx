import type { ComponentChildren } from 'preact';
import { href, hrefIn } from '../../../app/router';
import { serviceHref } from '../../../catalog/names';
import { Tags } from '../../../components/Badge';
import { count } from '../../../components/format';
import { conditions, isRedirected, type Chain, type Destination, type Resolver, type Route, type Target } from './chain';

interface StepProps {
  title: string;
  /** The config entry that defines the step. Without a name there is no link. */
  entry: [kind: string, name?: string];
  next?: ComponentChildren;
  children: ComponentChildren;
}

function Step({ title, entry: [kind, name], next, children }: StepProps) {
  return (
    <li>
      <div class="card" role="group" aria-label={title}>
        <small class="row spread">
          <strong>{title}</strong>
          {name && (
            <a href={href('config', kind, name)} aria-label={`Edit ${kind} ${name}`}>
              Edit
            </a>
          )}
        </small>
        {children}
      </div>
      {next && <ul>{next}</ul>}
    </li>
  );
}

function Settings({ items }: { items: (string | 0 | false | undefined)[] }) {
  const text = items.filter(Boolean).join(' · ');
  return text ? <small>{text}</small> : null;
}

function RouteDetails({ route }: { route: Route }) {
  const { PrefixRewrite, RequestTimeout, NumRetries } = route.Destination ?? {};
  return (
    <>
      {conditions(route).map((text, i) => (
        <div key={i}>{text}</div>
      ))}
      <Settings
        items={[
          PrefixRewrite && `Rewrite prefix to ${PrefixRewrite}`,
          RequestTimeout && `Timeout ${RequestTimeout}`,
          NumRetries && count(NumRetries, 'retry', 'retries'),
        ]}
      />
    </>
  );
}

function TargetLink({ target: { Service, ServiceSubset, Datacenter = '', Peer } }: { target: Target }) {
  return (
    <div class="row">
      <a href={Peer ? serviceHref(Service, Peer) : hrefIn(Datacenter, 'services', Service)}>
        <strong>{Service}</strong>
      </a>
      <Tags tags={[...(ServiceSubset ? [`subset ${ServiceSubset}`] : []), Peer ? `peer ${Peer}` : Datacenter]} />
    </div>
  );
}

function ResolverStep({ chain, resolver, policy }: { chain: Chain; resolver: Resolver; policy?: string }) {
  const target = chain.Targets[resolver.Target]!;
  const { Subset, MeshGateway } = target;
  return (
    <Step title="Resolver" entry={['service-resolver', resolver.Default || target.Peer ? undefined : target.Service]}>
      <TargetLink target={target} />
      {Subset.Filter && <code>{Subset.Filter}</code>}
      <Settings
        items={[
          Subset.OnlyPassing && 'Only passing instances',
          resolver.ConnectTimeout && `Connect timeout ${resolver.ConnectTimeout}`,
          policy && `Load balancer: ${policy}`,
          MeshGateway.Mode && `Mesh gateway: ${MeshGateway.Mode}`,
        ]}
      />
      {resolver.Failover && (
        <>
          <small>
            <strong>Failover</strong>
          </small>
          <ol aria-label="Failover">
            {resolver.Failover.Targets.map((id) => (
              <li key={id}>
                <TargetLink target={chain.Targets[id]!} />
              </li>
            ))}
          </ol>
        </>
      )}
    </Step>
  );
}

/** Renders a node of the chain as list items, each with the steps that follow it. */
export function Steps({ chain, node, requested }: { chain: Chain; node: string; requested: Destination }) {
  const { Routes, Splits, Resolver, LoadBalancer } = chain.Nodes[node]!;
  const { Service } = requested;
  if (Resolver) {
    const step = <ResolverStep chain={chain} resolver={Resolver} policy={LoadBalancer?.Policy} />;
    if (!isRedirected(chain, requested, chain.Targets[Resolver.Target]!)) return step;
    return (
      <Step title="Redirect" entry={['service-resolver', Service]} next={step}>
        {Service && `From ${Service}`}
      </Step>
    );
  }
  return (
    <>
      {Routes?.map(({ Definition, NextNode }, i) => (
        <Step
          key={i}
          title={i < Routes.length - 1 ? `Route ${i + 1}` : 'Default route'}
          entry={['service-router', Service]}
          next={<Steps chain={chain} node={NextNode} requested={{ Service, ...Definition.Destination }} />}
        >
          <RouteDetails route={Definition} />
        </Step>
      ))}
      {/* Nested splitters are flattened, so a split without a service may belong to another service's splitter. */}
      {Splits?.map(({ Definition, Weight, NextNode }, i) => (
        <Step
          key={i}
          title="Split"
          entry={['service-splitter', Service]}
          next={<Steps chain={chain} node={NextNode} requested={Definition} />}
        >
          <strong>{Weight}%</strong>
          <meter max={100} value={Weight} aria-hidden="true" />
        </Step>
      ))}
    </>
  );
}
