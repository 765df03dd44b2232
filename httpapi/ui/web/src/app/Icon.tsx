const paths = {
  overview: 'M2 10h3.5l2.5-6 4 12 2.5-6H18',
  services: 'M3 3h5v5H3zM12 3h5v5h-5zM3 12h5v5H3zM12 12h5v5h-5z',
  nodes: 'M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1',
  kv: 'M2 4h6l2 2h8v10H2z',
  intentions: 'M3 6h14l-3-3M17 14H3l3 3',
  config: 'M3 6h14M3 14h14M7 3v6M13 11v6',
  queries: 'M3 9a6 6 0 1 0 12 0A6 6 0 1 0 3 9M14 14l3 3',
  peers: 'M2 10a5 5 0 1 0 10 0 5 5 0 1 0-10 0M8 10a5 5 0 1 0 10 0 5 5 0 1 0-10 0',
  top: 'M3 5h14M3 10h9M3 15h4',
  quotas: 'M3.5 15a7.5 7.5 0 1 1 13 0M10 12l3-5',
  acls: 'M4 9h12v8H4zM7 9V6a3 3 0 0 1 6 0v3',
  menu: 'M3 5h14M3 10h14M3 15h14',
};

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="nav-icon" viewBox="0 0 20 20" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
