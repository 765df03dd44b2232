import { href } from '../../app/router';

export type Action = 'allow' | 'deny';
export type PathMatch = 'PathPrefix' | 'PathExact' | 'PathRegex';
export type HeaderMatch = 'Exact' | 'Prefix' | 'Suffix' | 'Contains' | 'Regex';

export interface Header extends Partial<Record<HeaderMatch, string>> {
  Name: string;
  Present?: boolean;
  Invert?: boolean;
  IgnoreCase?: boolean;
}

export interface Permission {
  Action: Action;
  HTTP?: Partial<Record<PathMatch, string>> & { Methods?: string[]; Header?: Header[] };
  JWT?: unknown;
}

/** The editable part of an intention. It has either an action or permissions. */
export interface Rule {
  Action?: Action;
  Permissions?: Permission[];
  Description?: string;
}

export interface Intention extends Rule {
  /** Only intentions created through the legacy API have an ID. */
  ID?: string;
  SourceName: string;
  SourcePeer?: string;
  DestinationName: string;
  Precedence?: number;
  Meta?: Record<string, string>;
}

export const intentionsPath = '/v1/connect/intentions';

export const breadcrumbs = () => [{ title: 'Intentions', href: href('intentions') }];

/** The intention's URL segment: partition (or peer), namespace and name of each side. */
export const slug = (i: Intention) =>
  `${i.SourcePeer ? `peer:${i.SourcePeer}` : 'default'}:default:${i.SourceName}:default:default:${i.DestinationName}`;

/** Also accepts a legacy ID, and a slug without partitions. */
export const hasSlug = (i: Intention, text: string) =>
  text === slug(i) || text === i.ID || (!i.SourcePeer && text === `default:${i.SourceName}:default:${i.DestinationName}`);

export const serviceTitle = (name: string) => (name === '*' ? 'All services (*)' : name);

export const sourceTitle = (i: Intention) => serviceTitle(i.SourceName) + (i.SourcePeer ? ` in peer ${i.SourcePeer}` : '');

export const intentionTitle = (i: Intention) => `${sourceTitle(i)} → ${serviceTitle(i.DestinationName)}`;

/** Finds the intention that decides a connection. The list must be in order of precedence, as the API returns it. */
export const findDeciding = (intentions: Intention[], source: string, destination: string) =>
  intentions.find(
    (i) =>
      !i.SourcePeer &&
      ['*', source].includes(i.SourceName) &&
      ['*', destination.toLowerCase()].includes(i.DestinationName.toLowerCase()),
  );
