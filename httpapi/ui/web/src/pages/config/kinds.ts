interface Kind {
  purpose: string;
  /** The start of a new entry. Kinds that operators cannot create have none. */
  template?: object;
}

const Parents = [{ Kind: 'api-gateway', Name: 'my-api-gateway' }];
const Services = [{ Name: 'my-service' }];

export const kinds = new Map(
  Object.entries<Kind>({
    'service-defaults': {
      purpose: 'Protocol and proxy settings of one service',
      template: { Name: 'my-service', Protocol: 'http' },
    },
    'proxy-defaults': { purpose: 'Default settings of all proxies', template: { Name: 'global', Config: { protocol: 'http' } } },
    'service-resolver': {
      purpose: 'Subsets, redirects and failover',
      template: { Name: 'my-service', ConnectTimeout: '5s', Subsets: { v1: { Filter: 'Service.Meta.version == v1' } } },
    },
    'service-router': {
      purpose: 'Routing by path, method or header',
      template: {
        Name: 'my-service',
        Routes: [{ Match: { HTTP: { PathPrefix: '/admin' } }, Destination: { Service: 'my-admin' } }],
      },
    },
    'service-splitter': {
      purpose: 'Weighted traffic splits',
      template: { Name: 'my-service', Splits: [{ Weight: 90 }, { Weight: 10, Service: 'my-canary' }] },
    },
    'service-intentions': {
      purpose: 'All intentions of one destination',
      template: { Name: 'my-service', Sources: [{ Name: 'my-client', Action: 'allow' }] },
    },
    mesh: { purpose: 'Mesh-wide TLS and proxy settings', template: { TransparentProxy: { MeshDestinationsOnly: false } } },
    'ingress-gateway': {
      purpose: 'Listeners for traffic into the mesh',
      template: { Name: 'my-ingress', Listeners: [{ Port: 8080, Protocol: 'http', Services }] },
    },
    'terminating-gateway': { purpose: 'Services outside the mesh', template: { Name: 'my-egress', Services } },
    'api-gateway': {
      purpose: 'Listeners of an API gateway',
      template: { Name: 'my-api-gateway', Listeners: [{ Name: 'http', Port: 8080, Protocol: 'http' }] },
    },
    'http-route': {
      purpose: 'HTTP routes of an API gateway',
      template: { Name: 'my-route', Parents, Rules: [{ Matches: [{ Path: { Match: 'prefix', Value: '/' } }], Services }] },
    },
    'tcp-route': { purpose: 'A TCP route of an API gateway', template: { Name: 'my-route', Parents, Services } },
    'inline-certificate': {
      purpose: 'A gateway certificate stored in the cluster',
      template: { Name: 'my-certificate', Certificate: '', PrivateKey: '' },
    },
    'file-system-certificate': {
      purpose: 'A gateway certificate read from files',
      template: { Name: 'my-certificate', Certificate: '/etc/tls/cert.pem', PrivateKey: '/etc/tls/key.pem' },
    },
    'jwt-provider': {
      purpose: 'A token issuer for intentions',
      template: {
        Name: 'my-provider',
        Issuer: 'https://auth.example.com',
        JSONWebKeySet: { Local: { Filename: '/etc/jwks.json' } },
      },
    },
    'exported-services': {
      purpose: 'Services exported to peers',
      template: { Name: 'default', Services: [{ Name: 'my-service', Consumers: [{ Peer: 'my-peer' }] }] },
    },
    'bound-api-gateway': { purpose: 'Routes bound to an API gateway' },
    'sameness-group': { purpose: 'Equivalent partitions and peers' },
  }),
);
