/** Finds the cluster that a management command talks to. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { KUBECONFIG, OPERATOR_KUBECONFIG } from '../local/kubeconfig.ts';
import { UsageError } from '../local/usage.ts';
import { connectionOf } from '../local/webhook-kubeconfig.ts';
import type { Connection } from '../outbound/connection.ts';

export interface TargetFlags {
  kubeconfig?: string;
  data?: string;
}

export interface FoundTarget {
  connection: Connection;
  /** The data folder, if `gunwale start` runs this cluster. */
  localData: string | undefined;
}

/** In order: `--kubeconfig`, `--data`, `$GUNWALE_KUBECONFIG`, `.gunwale`. */
export function findTarget({ kubeconfig, data }: TargetFlags): FoundTarget {
  const named = kubeconfig ?? (data === undefined ? process.env.GUNWALE_KUBECONFIG || undefined : undefined);
  if (named !== undefined) return read(resolve(named));
  const folder = resolve(data ?? '.gunwale');
  // Earlier versions wrote no operator.kubeconfig.
  const file = [OPERATOR_KUBECONFIG, KUBECONFIG].map((name) => join(folder, name)).find((path) => existsSync(path));
  const found = file === undefined ? undefined : read(file);
  // Only `start` writes a client certificate.
  if (found === undefined || (found.connection.identity !== undefined && found.localData === undefined))
    throw new UsageError(`No cluster runs on ${folder}. Start or deploy one, or pass --kubeconfig.`);
  return found;
}

function read(file: string): FoundTarget {
  const connection = connectionOf('kubeconfig', file);
  const run = join(dirname(file), 'run.json');
  const local = existsSync(run) && (JSON.parse(readFileSync(run, 'utf8')) as { url: string }).url === connection.server;
  return { connection, localData: local ? dirname(file) : undefined };
}
