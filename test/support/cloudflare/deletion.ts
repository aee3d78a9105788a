/** The routes that `gunwale destroy` uses, added to the mock of Cloudflare's API. */
import { failure, type MockCloudflare } from './api.ts';

export interface Deletions {
  /** The `force` parameter of each DELETE. */
  requests: (string | null)[];
  /** Workers with a service binding to this one. */
  dependants: string[];
}

export function serveDeletion(cloudflare: MockCloudflare): Deletions {
  const state: Deletions = { requests: [], dependants: [] };
  const { handlers } = cloudflare;
  handlers.set('GET scripts/gunwale/references', () => ({
    services: { incoming: state.dependants.map((service) => ({ service })) },
    durable_objects: [{ service: cloudflare.name }],
  }));
  handlers.set('GET tails/by-consumer/gunwale', () => []);
  handlers.set('DELETE services/gunwale', async (_, url) => {
    const force = new URL(url, 'http://mock').searchParams.get('force');
    state.requests.push(force);
    if (cloudflare.bindings === undefined) throw failure(404, 10007, 'This Worker does not exist on your account.');
    if (state.dependants.length > 0 && force !== 'true') throw failure(400, 10142, 'The Worker is in use.');
    const { rig } = cloudflare;
    Object.assign(cloudflare, { bindings: undefined, rig: undefined, domains: [], routes: [] });
    await rig?.stop();
    return null;
  });
  return state;
}
