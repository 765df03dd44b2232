import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');

/** Starts an OIDC provider on loopback. It approves every login unless `refusal` is set. */
export async function startProvider() {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const provider = { issuer, refusal: '', stop: () => server.close().closeAllConnections() };
  const logins = new Map<string | null, URLSearchParams>();

  function authorize(login: URLSearchParams) {
    const code = randomUUID();
    logins.set(code, login);
    const query = new URLSearchParams(
      provider.refusal ? { error: 'access_denied', error_description: provider.refusal } : { code, iss: issuer },
    );
    query.set('state', login.get('state') ?? '');
    return `${login.get('redirect_uri')}?${query}`;
  }

  function redeem(body: string) {
    const login = logins.get(new URLSearchParams(body).get('code'));
    const iat = Math.floor(Date.now() / 1000);
    const claims = {
      iss: issuer,
      sub: 'operator',
      aud: login?.get('client_id'),
      nonce: login?.get('nonce'),
      iat,
      exp: iat + 300,
    };
    const signed = `${encode({ alg: 'RS256', kid: 'test' })}.${encode(claims)}`;
    return {
      access_token: 'unused',
      token_type: 'Bearer',
      id_token: `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`,
    };
  }

  server.on('request', (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', issuer);
    const reply = (body: object) => response.setHeader('Content-Type', 'application/json').end(JSON.stringify(body));
    if (pathname === '/authorize') response.writeHead(302, { Location: authorize(searchParams) }).end();
    else if (pathname === '/token') void text(request).then(redeem).then(reply);
    else if (pathname === '/keys') reply({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'test' }] });
    else
      reply({
        issuer,
        authorization_endpoint: `${issuer}/authorize`,
        token_endpoint: `${issuer}/token`,
        jwks_uri: `${issuer}/keys`,
      });
  });
  return provider;
}
