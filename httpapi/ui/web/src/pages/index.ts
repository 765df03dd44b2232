import type { ComponentType } from 'preact';
import type { SectionName, SectionProps } from '../app/sections';

/** Loads the pages of a section on demand. */
export const pageLoaders: Record<SectionName, () => Promise<{ default: ComponentType<SectionProps> }>> = {
  overview: () => import('./overview'),
  services: () => import('./services'),
  nodes: () => import('./nodes'),
  kv: () => import('./kv'),
  intentions: () => import('./intentions'),
  config: () => import('./config'),
  queries: () => import('./queries'),
  peers: () => import('./peers'),
  top: () => import('./top'),
  quotas: () => import('./quotas'),
  acls: () => import('./acls'),
};
