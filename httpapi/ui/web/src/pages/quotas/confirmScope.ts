import { confirmAction } from '../../components/Dialog';
import { kindOf, subjectOf, type Kind, type Quota } from './quotas';

const questions: Record<Kind, { title: string; detail: string; action: string }> = {
  kv: {
    title: 'Limit all keys?',
    detail:
      'Without a key prefix, this quota counts every key. Once an enforced limit is reached, no one can create a key or a lock.',
    action: 'Limit all keys',
  },
  service: {
    title: 'Limit all services?',
    detail:
      'Without a service name prefix, this quota counts every instance. Once an enforced limit is reached, no one can register another.',
    action: 'Limit all services',
  },
  token: {
    title: 'Limit every token?',
    detail:
      'Without an accessor ID, this quota is a default. It limits every token that has no quota of its own, including management tokens and the anonymous token. With Consul agents, it also limits their anti-entropy syncs and DNS.',
    action: 'Limit every token',
  },
};

/** Asks before a quota starts to apply to everything, or to be enforced on everything. It resolves to true if there is no need to ask. */
export async function confirmScope(quota: Quota, old?: Quota) {
  const kind = kindOf(quota);
  if (subjectOf(quota)) return true;
  const sameScope = old && kindOf(old) === kind && !subjectOf(old);
  const becomesEnforced = old?.Mode === 'report' && quota.Mode === 'enforce';
  return (sameScope && !becomesEnforced) || confirmAction(questions[kind]);
}
