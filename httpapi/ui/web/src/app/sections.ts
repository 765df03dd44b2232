export interface SectionProps {
  /** The URL's segments below the section. */
  path: string[];
}

/** The sidebar's entries. The router reads them, so this module must not import pages: those are in pages/index.ts. */
export const sections = [
  { name: 'overview', title: 'Overview' },
  { name: 'services', title: 'Services' },
  { name: 'nodes', title: 'Nodes' },
  { name: 'kv', title: 'Key/Value' },
  { name: 'intentions', title: 'Intentions' },
  { name: 'config', title: 'Config entries' },
  { name: 'queries', title: 'Prepared queries' },
  { name: 'peers', title: 'Peers' },
  { name: 'top', title: 'Top' },
  { name: 'quotas', title: 'Quotas' },
  { name: 'acls', title: 'Access control' },
] as const;

export type SectionName = (typeof sections)[number]['name'];
