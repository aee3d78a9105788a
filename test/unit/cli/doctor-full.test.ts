import { PassThrough, Readable, Writable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { encodeTarget, TARGET_HEADER } from '../../../src/apiserver/outbound/egress-protocol.ts';
import { flood } from '../../../src/cli/doctor/full/backpressure.ts';
import { distancesOf, judgeRoundTrips, type Samples } from '../../../src/cli/doctor/full/round-trips.ts';
import { isForStandIn } from '../../../src/cli/doctor/full/stand-in-node.ts';
import { Redactor } from '../../../src/cli/doctor/redact.ts';
import { addCheckNames, FULL_CHECKS, QUICK_CHECKS, selectChecks } from '../../../src/cli/doctor/selection.ts';
import { describeVersions } from '../../../src/cli/doctor/versions.ts';

const members = { leader: 1, voters: [1, 2, 3], learners: [] };

test('flags select the checks', () => {
  expect(selectChecks({})).toEqual({ quick: QUICK_CHECKS, full: [] });
  expect(selectChecks({ full: true })).toEqual({ quick: QUICK_CHECKS, full: FULL_CHECKS });
  const only = addCheckNames('wake, write and read', addCheckNames('alarm-delay'));
  expect(selectChecks({ full: true, only })).toEqual({ quick: ['write and read'], full: ['alarm delay', 'wake'] });
  for (const list of ['', 'wake,', 'constructor']) expect(() => addCheckNames(list)).toThrow('--only takes');
});

describe('redaction', () => {
  const secrets = new Redactor();
  secrets.addTarget({ server: 'https://host', authorization: 'Bearer plain words/of a token' });

  test.each([
    ['echo plain words/of a token.', 'echo [redacted].'],
    ['cut at plain words/of', 'cut at [redacted]'],
    [encodeURIComponent('plain words/of a token'), '[redacted]'],
    [btoa('plain words/of a token'), '[redacted]'],
    ['proxy http://me:p@ss@proxy:3128/ refused', 'proxy http://[redacted]@proxy:3128/ refused'],
    ['https://host/login?code=abc&next=def', 'https://host/login?code=[redacted]&next=[redacted]'],
    ['Authorization: Bearer abc', 'Authorization: [redacted] [redacted]'],
    ['Cookie: a=b; c=d', 'Cookie: [redacted]'],
    ['{"adminToken":"a b","api_key": "c"}', '{"adminToken":[redacted],"api_key": [redacted]}'],
    ['CF-Access-Client-Secret: abc', 'CF-Access-Client-Secret: [redacted]'],
    ['a eyJhbGciOiJub25lIn0.e30.x b', 'a [redacted] b'],
    ['a gunwale-admin-abc b', 'a [redacted] b'],
    ['a -----BEGIN EC PRIVATE KEY----- abc', 'a [redacted]'],
    [`a ${'aB3_'.repeat(10)}xyz b`, 'a [redacted] b'],
  ])('%s', (text, expected) => expect(secrets.redact(text)).toBe(expected));

  test.each([
    'an anonymous request may list Secrets: check --authorization-mode and the role bindings',
    'kubectl delete configmaps,csr -n default -l gunwale.dev/doctor=0123456789ab',
    'https://host/clusters/gunwale-doctor-0123456789ab runs 0b1e7c52-3f0e-4a3b-9d57-1c2f6a8e4d90',
    'as when it has no root key: run gunwale deploy (no root key (secret GUNWALE_ROOT_KEY): run it)',
  ])('keeps %s', (text) => expect(secrets.redact(text)).toBe(text));
});

test('code versions', () => {
  const group = (roundTripMs: number | null, codeVersion?: string) => ({
    members,
    codeVersion: 'new',
    replicas: [
      { id: 1, roundTripMs: 0, codeVersion: 'new' },
      { id: 2, roundTripMs, codeVersion },
    ],
  });
  expect(describeVersions(group(5, 'new'))).toBe('the Worker and replicas 1, 2 run new');
  expect(describeVersions(group(null))).toBe('the Worker and replicas 1 run new');
  expect(() => describeVersions(group(5, 'old'))).toThrow('replica 2 runs old');
  expect(() => describeVersions(group(5))).toThrow('replica 2 runs an earlier release');
  expect(describeVersions({ members })).toHaveProperty('skipped');
});

describe('round trips', () => {
  const FAR = [{ leader: 100, quorum: 100, nearest: 10 }];
  const samples = (ms: number[], changed: Partial<Samples> = {}): Samples => {
    const verbs = { create: ms, get: ms, list: ms, update: ms, patch: ms, delete: ms };
    return { ...verbs, client: [500], 'stale list': [510], ...changed };
  };

  test("neither the client's distance nor slow samples fail it", () => {
    expect(judgeRoundTrips(samples([9000, 720, 3000]), FAR)).toContain('create 220 (200)');
    expect(judgeRoundTrips(samples([580]), [{ leader: 0, quorum: 0, nearest: 0 }])).toContain('create 80 (0)');
  });

  test('a verb that always takes more fails it', () => {
    expect(() => judgeRoundTrips(samples([720], { get: [1100, 1200] }), FAR)).toThrow('explain: get 600 (200).');
  });

  test('a quorum round ends with the nearest majority', () => {
    const replicas = [40, null, 7].map((roundTripMs, index) => ({ id: index + 1, roundTripMs }));
    const roundTrips = [90, 30, 1].map((ms, index) => ({ id: index + 2, ms }));
    const distances = distancesOf({ members: { ...members, roundTrips }, replicas });
    expect(distances).toEqual({ leader: 40, quorum: 30, nearest: 7 });
    expect(distancesOf({ members: { ...members, voters: [1] }, replicas }).quorum).toBe(0);
  });
});

describe('a flood', () => {
  const options = { signal: new AbortController().signal, timeoutMs: 200 };
  const reader = (): Readable => new Readable({ read: () => undefined });

  test('passes if the writer stalls and continues', async () => {
    const pipe = new PassThrough();
    expect(await flood({ writer: pipe, reader: pipe }, options, 200)).toBe('1 MB');
  });

  test.each<[string, Writable['_write']]>([
    ['were accepted while nothing was read', (_, __, done) => done()],
    ['did not continue', () => undefined],
    ['the stream broke', (_, __, done) => done(new Error('reset'))],
  ])('fails with "%s"', async (message, write) => {
    await expect(flood({ writer: new Writable({ write }), reader: reader() }, options, 200)).rejects.toThrow(message);
  });
});

test("the doctor's tunnel leads only to its own stand-in", () => {
  const allows = (url: string, identity?: 'kubelet'): boolean =>
    isForStandIn({ method: 'GET', hasBody: false, identity, headers: [[TARGET_HEADER, encodeTarget({ url })]] }, 4000);
  expect(allows('https://doctor.invalid:4000/', 'kubelet')).toBe(true);
  expect(allows('https://doctor.invalid:4001/', 'kubelet')).toBe(false);
  expect(allows('https://other.invalid:4000/', 'kubelet')).toBe(false);
  expect(allows('https://doctor.invalid:4000/')).toBe(false);
});
