import type { Management } from '../apiserver/routes/deps.ts';
import { versionFence } from './versions/fence.ts';

/** Most isolates never serve a management request, so the handlers load on first use. */
export const management: Management = {
  versionFence,
  serveSystem: async (...args) => (await import('./api.ts')).serveManagement(...args),
  agent: () => import('./routes/agent.ts'),
  host: () => import('./routes/host.ts'),
  signIn: () => import('./routes/sign-in.ts'),
};
