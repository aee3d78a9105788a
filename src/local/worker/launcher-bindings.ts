import { env } from 'cloudflare:workers';
import type { LauncherBindings } from '../../protocol/services/launcher.ts';

export const launcherBindings = env as LauncherBindings;
