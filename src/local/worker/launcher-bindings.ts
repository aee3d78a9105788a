import { env } from 'cloudflare:workers';
import type { LauncherBindings } from '../../protocol/launcher.ts';

export const launcherBindings = env as LauncherBindings;
