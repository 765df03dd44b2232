import { Card, Page } from '../../components/Page';

export function Disabled() {
  return (
    <Page title="Access control">
      <Card title="ACLs are disabled">
        <p>
          This agent does not check tokens. To enable ACLs, add this to the configuration of every agent and restart them, servers
          first:
        </p>
        <pre>{'acl {\n  enabled        = true\n  default_policy = "allow"\n}'}</pre>
        <p>
          Run <code>lictor acl bootstrap</code> to create the first management token. Once agents and applications have their
          tokens, set <code>default_policy = "deny"</code>.
        </p>
      </Card>
    </Page>
  );
}
