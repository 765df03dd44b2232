import { withParams } from '../../api/client';
import { useQuery } from '../../api/useQuery';
import { href } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Card } from '../../components/Page';
import { itemHref } from './kind';
import type { Link } from './types';

export interface Explanation {
  AccessorID: string;
  Allowed: boolean;
  Deciding: string;
  Policy: string;
  Others: { Policy: string; Rule: string }[] | null;
  Default: string;
  Needed: string;
}

export function Decision({ AccessorID, Allowed, Deciding, Policy, Others, Default, Needed }: Explanation) {
  const policies = useQuery<Link[]>('/v1/acl/policies').data;
  const rule = (policy: string, text: string) => {
    const id = policies?.find(({ Name }) => Name === policy)?.ID; // the policies of identities have no page
    return (
      <div class="field" key={policy + text}>
        {policy && <span>Policy {id ? <a href={itemHref('policies', id)}>{policy}</a> : policy}</span>}
        <pre>{text}</pre>
      </div>
    );
  };
  return (
    <Card title="Result" actions={<a href={itemHref('tokens', AccessorID)}>Open the token</a>}>
      <div class={`notice ${Allowed ? 'passing' : 'critical'}`} role="status">
        <strong>{Allowed ? 'Allowed' : 'Denied'}</strong>
        {Deciding
          ? `The ${Policy ? 'rule' : 'agent setting'} below decides.`
          : `No rule matches, so the default applies: ${Default}.`}
      </div>
      {Deciding && rule(Policy, Deciding)}
      {!!Others?.length && <h3>Matching rules of lower precedence</h3>}
      {Others?.map((other) => rule(other.Policy, other.Rule))}
      {Needed && (
        <>
          <h3>This rule would allow it</h3>
          <pre>{Needed}</pre>
          <IfAllowed to={[['acl', 'write']]}>
            <div>
              <a class="button" href={withParams(href('acls', 'policies', 'create'), { rules: Needed })}>
                Create a policy with this rule
              </a>
            </div>
          </IfAllowed>
        </>
      )}
      {!Allowed && !Needed && <p>The deciding rule would override a new one. Change it, or remove its policy from the token.</p>}
    </Card>
  );
}
