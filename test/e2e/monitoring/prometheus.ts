import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../support/ports.ts';

export interface Prometheus {
  /** The values of an instant query; NaN is left out, as a dashboard does. */
  query(expression: string): Promise<number[]>;
  stop(): Promise<void>;
}

type QueryResponse = { error?: string; data: { result: { value: [number, string] }[] } };

/** Starts the Prometheus on PATH, with its files in `folder`. */
export async function startPrometheus(folder: string, config: object): Promise<Prometheus> {
  const [file, address] = [join(folder, 'prometheus.json'), `127.0.0.1:${await freePort()}`];
  writeFileSync(file, JSON.stringify(config));
  const args = [`--config.file=${file}`, `--storage.tsdb.path=${join(folder, 'tsdb')}`, '--log.level=error'];
  const child = spawn('prometheus', [...args, `--web.listen-address=${address}`], { stdio: 'inherit' });
  await once(child, 'spawn');
  const exited = once(child, 'exit');
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exited;
  };
  const query = async (expression: string): Promise<number[]> => {
    const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(expression)}`);
    const { error, data } = await response.json<QueryResponse>();
    if (error !== undefined) throw new Error(`${expression}: ${error}`);
    return data.result.map(({ value }) => Number(value[1])).filter((value) => !Number.isNaN(value));
  };
  return { query, stop };
}
