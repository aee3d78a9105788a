import { expect, test } from 'vitest';
import { flagzOf } from '../../../../src/local/flags/describe.ts';
import { parseFlags } from '../../../../src/local/flags/parse.ts';

test.each([
  ['max-requests-inflight', ['0x100'], '256'],
  ['goaway-chance', ['0.010'], '0.01'],
  ['service-node-port-range', ['20000+100'], '20000-20100'],
  ['feature-gates', ['WatchList=1'], ':WatchList=1'],
  ['runtime-config', ['api/beta=false,api/all=true'], 'api/all=true,api/beta=false'],
  ['oidc-required-claim', ['b=1', 'a=2'], 'a=2,b=1'],
  ['tls-sni-cert-key', ['/r.crt,/r.key:a,b', '/e.crt,/e.key'], '[/r.crt,/r.key:a,b;/e.crt,/e.key]'],
])('/flagz shows --%s as kube-apiserver does', (name, texts, shown) => {
  expect(flagzOf(parseFlags(texts.map((text) => `--${name}=${text}`)))[name]).toBe(shown);
});
