import { isMaintenance } from '../../catalog/health';

export interface Check {
  Node: string;
  CheckID: string;
  Name: string;
  Status: 'passing' | 'warning' | 'critical';
  Output: string;
  Notes: string;
  ServiceID: string;
  ServiceName: string;
}

const subject = (node: string, serviceID: string) => `${node}\n${serviceID}`.toLowerCase();

/** Drops the checks of drained nodes and instances, which are expected to fail. */
export function unplanned(checks: Check[]) {
  const drained = new Set(checks.filter(isMaintenance).map((check) => subject(check.Node, check.ServiceID)));
  return checks.filter(({ Node, ServiceID }) => !drained.has(subject(Node, '')) && !drained.has(subject(Node, ServiceID)));
}
