import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  CNI_CONFIG_FILE,
  foreignConfigs,
  removeCniConfig,
  writeCniConfig,
} from '../../../../src/cli/agent/cni-config.ts';
import { PodNetwork, type RangeWatch, watchRanges } from '../../../../src/cli/agent/pod-network.ts';
import { Client } from '../../../../src/cli/shared/client.ts';
import { mockServer } from '../../../support/agents.ts';

const [FIRST, SECOND] = ['10.244.0.0/24', '10.244.7.0/24'];
let dir: string;
let file: string;
let output: string;
const written = (): string => readFileSync(file, 'utf8');

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'gunwale-cni-'));
  file = join(dir, CNI_CONFIG_FILE);
  output = '';
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    output += text;
    return true;
  });
  vi.spyOn(Math, 'random').mockReturnValue(0);
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(dir, { recursive: true });
});

function start(watch: RangeWatch): { network: PodNetwork; watches: () => number } {
  const [counted, stop] = [vi.fn(watch), new AbortController()];
  const network = new PodNetwork('one', dir, counted);
  const ended = network.keep(stop.signal).catch(({ name }: Error) => name);
  onTestFinished(async () => {
    stop.abort();
    expect(await ended).toBe('AbortError');
  });
  return { network, watches: () => counted.mock.calls.length };
}

test('a dual-stack node gets a range and a default route per family', () => {
  expect(writeCniConfig(dir, [FIRST, 'fd00:10:244::/64'])).toBe(true);
  expect(JSON.parse(written()).plugins).toEqual([
    {
      type: 'ptp',
      ipMasq: true,
      ipam: {
        type: 'host-local',
        ranges: [[{ subnet: FIRST }], [{ subnet: 'fd00:10:244::/64' }]],
        routes: [{ dst: '0.0.0.0/0' }, { dst: '::/0' }],
      },
    },
    { type: 'portmap', capabilities: { portMappings: true } },
  ]);
  expect(writeCniConfig(dir, [FIRST, 'fd00:10:244::/64'])).toBe(false);
  expect(readdirSync(dir)).toEqual([CNI_CONFIG_FILE]);
});

test('an edited file is neither replaced nor removed', () => {
  writeCniConfig(dir, [FIRST]);
  const edited = written().replace('"ipMasq": true', '"ipMasq": false');
  writeFileSync(file, edited);
  expect(() => writeCniConfig(dir, [SECOND])).toThrow(`did not write ${file}`);
  removeCniConfig(dir);
  expect(written()).toBe(edited);
});

test('only files that a runtime reads are other configurations', () => {
  for (const name of ['a.conf', 'b.conflist', 'c.json', 'calico-kubeconfig', 'd.conflist.off'])
    writeFileSync(join(dir, name), '{}');
  expect(foreignConfigs(dir)).toEqual(['a.conf', 'b.conflist', 'c.json'].map((name) => join(dir, name)));
});

test('once the node has a range, only a registration leads to another request', async () => {
  let range = FIRST;
  const { network, watches } = start(async function* () {
    yield [range];
  });
  await turn();
  expect(written()).toContain(FIRST);
  range = SECOND;
  network.observe('PATCH', '/api/v1/nodes/one/status?timeout=10s');
  network.observe('GET', '/api/v1/nodes?watch=true');
  await turn();
  expect(watches()).toBe(1);
  network.observe('POST', '/api/v1/nodes?timeout=10s');
  await turn();
  expect(written()).toContain(SECOND);
  expect(watches()).toBe(2);
});

test('a range that was read before a registration is read again', async () => {
  const ranges = [FIRST, SECOND];
  const { network } = start(async function* () {
    await turn();
    yield [ranges.shift()!];
  });
  network.observe('POST', '/api/v1/nodes');
  await expect.poll(written).toContain(SECOND);
});

test('without a range it drops the old one, says why once, and waits only while the kubelet reports', async () => {
  writeCniConfig(dir, [FIRST]);
  let now = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  const { network, watches } = start(async function* () {
    yield [];
    now += 360_000;
  });
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect([watches(), existsSync(file)]).toEqual([1, false]);
  network.observe('PATCH', '/api/v1/nodes/one/status');
  await expect.poll(watches).toBe(2);
  expect(output.match(/Waiting for a pod range .*--workload-controllers/g)).toHaveLength(1);
});

test('a failed watch is repeated, and another configuration is reported and left alone', async () => {
  writeFileSync(join(dir, '10-flannel.conflist'), '{}');
  const { watches } = start(async function* () {
    await turn();
    if (watches() === 1) throw new Error('unavailable');
    yield [FIRST];
  });
  await expect.poll(() => output).toMatch(/cannot be read: unavailable\nWarning: .*10-flannel\.conflist/);
  expect(readdirSync(dir)).toEqual(['10-flannel.conflist']);
});

test("the watch skips a deleted Node's ranges, and fails when its connection breaks", async () => {
  await using resources = new AsyncDisposableStack();
  const event = (type: string, podCIDRs?: string[]): string =>
    `${JSON.stringify({ type, object: { spec: { podCIDRs } } })}\n`;
  const { server, port, requests } = await mockServer(resources, { requestCert: false }, (_, response) =>
    response.write(event('DELETED', [FIRST]) + event('ADDED') + event('MODIFIED', [SECOND])),
  );
  const client = new Client({ server: `https://127.0.0.1:${port}`, insecure: true });
  const seen: string[][] = [];
  async function read(): Promise<void> {
    for await (const ranges of watchRanges(client, 'one', new AbortController().signal))
      if (seen.push(ranges) === 2) server.closeAllConnections();
  }
  await expect(read()).rejects.toThrow('aborted');
  expect(seen).toEqual([[], [SECOND]]);
  expect(requests[0]!.url).toContain('fieldSelector=metadata.name%3Done');
});
