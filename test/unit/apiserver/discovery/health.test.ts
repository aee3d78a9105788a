import { describe, expect, it } from 'vitest';
import { ask, deps } from './support.ts';

const text = async (path: string, from = deps()) => (await ask(path, {}, from))?.text();
const broken = deps({
  health: {
    storage: async () => {
      throw new Error('no quorum');
    },
    bootstrap: async () => {},
    policy: async () => {},
  },
});

describe('health', () => {
  it('is ok', async () => {
    const answer = (await ask('/livez'))!;
    expect(await answer.text()).toBe('ok');
    expect(answer.headers.get('content-type')).toBe('text/plain; charset=utf-8');
    expect(answer.headers.get('x-content-type-options')).toBe('nosniff');
  });

  it('tells of each check when asked', async () => {
    const lines = (await text('/readyz?verbose'))!.split('\n');
    expect(lines).toContain('[+]ping ok');
    expect(lines).toContain('[+]informer-sync ok');
    expect(lines.at(-2)).toBe('readyz check passed');
    expect((await text('/livez?verbose'))!.split('\n')).not.toContain('[+]informer-sync ok');
  });

  it('has an address for each check', async () => {
    expect(await text('/healthz/etcd')).toBe('ok');
    expect(await text('/readyz/shutdown')).toBe('ok');
    expect(await text('/livez/poststarthook/rbac/bootstrap-roles')).toBe('ok');
    expect(await ask('/livez/shutdown')).toBeUndefined();
    expect(await ask('/livez/ping/')).toBeUndefined();
    expect(await ask('/livez/')).toBeUndefined();
  });

  it('leaves out what is excluded', async () => {
    expect(await text('/livez?verbose&exclude=etcd')).toContain('[+]etcd excluded: ok\n');
    expect(await text('/readyz?verbose&exclude=nope')).toContain(
      'warn: some health checks cannot be excluded: no matches for "nope"\n',
    );
    expect(await text('/readyz?exclude=nope')).toBe('ok');
  });

  it('fails with the names, and with the reason only where one check is asked for', async () => {
    const answer = (await ask('/healthz', {}, broken))!;
    expect(answer.status).toBe(500);
    const body = await answer.text();
    expect(body).toContain('[-]etcd failed: reason withheld\n');
    expect(body).toContain('[+]ping ok\n');
    expect(body.endsWith('healthz check failed\n')).toBe(true);
    expect(await text('/healthz/etcd', broken)).toBe('internal server error: no quorum\n');
    const excluding =
      'exclude=etcd&exclude=poststarthook/storage-readiness&exclude=poststarthook/start-service-ip-repair-controllers&exclude=poststarthook/storage-object-count-tracker-hook';
    expect(await text(`/livez?${excluding}`, broken)).toBe('ok');
  });
});
