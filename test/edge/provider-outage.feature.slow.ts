import { expect, onTestFinished, test } from 'vitest';
import { MockProvider } from '../support/oidc/mock-provider.ts';
import { PROFILES } from '../support/oidc/profiles.ts';
import { startRig } from './rig/rig.ts';
import { createCluster } from './rig/support/tenants.ts';

test.each([false, true])(
  'a cold isolate accepts a token with 200 groups while its provider is down (isolated: %s)',
  async (isolateClusters) => {
    const provider = await MockProvider.start(PROFILES['Entra ID']);
    const rig = await startRig({ isolateClusters });
    onTestFinished(() => rig.stop());
    const issuer = { url: provider.issuer, audiences: ['gunwale'], certificateAuthority: provider.ca };
    const claimMappings = { username: { claim: 'oid', prefix: '' }, groups: { claim: 'groups', prefix: 'oidc:' } };
    await createCluster(rig, 'team', {
      egress: { allow: ['127.0.0.1'] },
      settings: { authentication: { jwt: [{ issuer, claimMappings }] } },
    });
    const token = await provider.idToken('gunwale');
    const status = async (isolate: number): Promise<number> =>
      (await rig.fetch('/clusters/team/api', { token, isolate })).status;

    provider.failures = Infinity;
    expect(await status(0)).toBe(401);
    provider.failures = 0;
    expect(await status(1)).toBe(200);
    provider.failures = Infinity;
    // The keys are stored after the response.
    await expect.poll(() => status(0)).toBe(200);
    expect(await status(2)).toBe(200);
  },
);
