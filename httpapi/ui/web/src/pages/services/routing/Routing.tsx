import { apiPath } from '../../../api/client';
import { useQuery } from '../../../api/useQuery';
import { href } from '../../../app/router';
import { IfAllowed } from '../../../auth/IfAllowed';
import { QueryState } from '../../../components/States';
import type { Chain } from './chain';
import { Steps } from './Steps';
import './routing.css';

/** A service's discovery chain as a tree, from its routes to the targets that serve requests. */
export function Routing({ service }: { service: string }) {
  const query = useQuery<{ Chain: Chain }>(apiPath`/v1/discovery-chain/${service}`, { blocking: true });
  return (
    <QueryState query={query}>
      {({ Chain: chain }) => (
        <>
          <div class="row spread">
            <p class="muted">
              Mesh traffic uses the protocol <code>{chain.Protocol}</code>.
              {chain.Default && ' No router, splitter or resolver is configured.'}
              {chain.Nodes[chain.StartNode]?.Routes && ' The first matching route applies.'}
            </p>
            <IfAllowed to={[['service', 'write', service]]}>
              <a class="button" href={href('config', 'create')}>
                New config entry
              </a>
            </IfAllowed>
          </div>
          <ul class="routing" aria-label="Discovery chain">
            <Steps chain={chain} node={chain.StartNode} requested={{ Service: service }} />
          </ul>
        </>
      )}
    </QueryState>
  );
}
