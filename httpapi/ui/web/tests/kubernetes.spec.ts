import { Agent } from './support/agent';
import { audit, expect, test } from './support/fixtures';

test('a stopped Kubernetes sync is reported on its node, services and instances', async ({ page, open }) => {
  const agent = await Agent.start('server', { server: true, bootstrap: true });
  try {
    await agent.waitForNodes(1);
    const register = (Node: string, rest: object) =>
      agent.api('PUT', '/v1/catalog/register', {
        Node,
        Address: '127.0.0.1',
        NodeMeta: { 'external-source': 'kubernetes' },
        ...rest,
      });
    const setSync = (node: string, Status: string) =>
      register(node, {
        Service: { Service: 'lictor-k8s-sync' },
        Check: { CheckID: 'lictor-k8s-sync', Name: 'sync', ServiceID: 'lictor-k8s-sync', Status },
      });
    await register('east', { Service: { Service: 'web-shop', ID: 'web-east' } });
    await register('west', { Service: { Service: 'web-shop', ID: 'web-west' } });
    await setSync('west', 'passing');
    const notice = page.getByRole('note');

    for (const path of ['nodes/east', 'services/web-shop', 'services/web-shop/instances/east/web-east']) {
      await setSync('east', 'critical');
      await open(`${agent.url}/ui/dc1/${path}`);
      await expect(notice).toHaveText([/Instances on node east are not being updated/]);
      await setSync('east', 'passing');
      await expect(notice).toHaveCount(0);
    }

    await setSync('east', 'critical');
    await setSync('west', 'critical');
    await open(`${agent.url}/ui/dc1/nodes/west`);
    await expect(notice).toHaveText([/node west/]);
    await audit(page, 'kubernetes-sync-stopped');
  } finally {
    await agent.stop();
  }
});
