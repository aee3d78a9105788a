import { expect, test } from 'vitest';
import { authenticate } from '../../../src/apiserver/authn/index.ts';
import { cfBlob } from '../../../src/local/tls-proxy/request-head.ts';
import { generateCases, SETTINGS } from '../../upstream/certificates/cases.ts';
import { observe, PROXY_HEADERS, SAMPLE, type Target } from '../../upstream/certificates/observe.ts';
import recorded from '../../upstream/certificates/testdata/reference.json' with { type: 'json' };
import { makeDeps } from '../apiserver/authn/support.ts';
import { Cluster } from './support.ts';

function targetOf(cluster: Cluster): Target {
  const { api, config } = cluster.connection;
  const deps = makeDeps(config);
  return {
    async send(method, path, { body, headers } = {}) {
      const init = { method, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) };
      const response = await api(new Request(`https://loopback${path}`, init));
      return { code: response.status, json: await response.json() };
    },
    async identify(chain) {
      const request = Object.assign(new Request('https://server', { headers: PROXY_HEADERS }), {
        cf: JSON.parse(cfBlob(chain)),
      });
      return authenticate(request, deps).then(
        ({ user }) => ({ ...user, username: user.name }),
        (error) => void expect(error).toMatchObject({ status: { code: 401 } }),
      );
    },
    wait: () => cluster.settle(),
  };
}

test('unusual requests and certificates have the results that were recorded from the reference', async () => {
  const cluster = await Cluster.make('all', undefined, SETTINGS);
  expect(await observe(targetOf(cluster), generateCases(...SAMPLE))).toEqual(recorded);
}, 120_000);
