import type { ComponentType } from 'preact';
import type { IconName } from './Icon';

export interface SectionProps {
  /** The URL's segments below the section. */
  path: string[];
}

export interface Section {
  name: IconName;
  title: string;
  load: () => Promise<{ default: ComponentType<SectionProps> }>;
}

export const sections: Section[] = [
  { name: 'overview', title: 'Overview', load: () => import('../pages/overview') },
  { name: 'services', title: 'Services', load: () => import('../pages/services') },
  { name: 'nodes', title: 'Nodes', load: () => import('../pages/nodes') },
  { name: 'kv', title: 'Key/Value', load: () => import('../pages/kv') },
  { name: 'intentions', title: 'Intentions', load: () => import('../pages/intentions') },
  { name: 'config', title: 'Config entries', load: () => import('../pages/config') },
  { name: 'queries', title: 'Prepared queries', load: () => import('../pages/queries') },
  { name: 'peers', title: 'Peers', load: () => import('../pages/peers') },
  { name: 'acls', title: 'Access control', load: () => import('../pages/acls') },
];
