/** Sample requests, taken from the transcripts of kube-apiserver. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const TRANSCRIPTS = join(import.meta.dirname, '../../conformance');

export type Json = Record<string, unknown>;

export interface Sample {
  method: string;
  path: string;
  query: URLSearchParams;
  headers: Record<string, string>;
  body: Json | undefined;
  accepted: boolean;
}

interface TranscriptStep {
  name?: string;
  method?: string;
  path?: unknown;
  watch?: unknown;
  headers?: Record<string, string>;
  body?: unknown;
  quiet?: boolean;
}

export const isJson = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function withVariables<T>(value: T): T {
  const text = JSON.stringify(value, (_, member) => (typeof member === 'bigint' ? Number(member) : member));
  return JSON.parse(text.replaceAll('{ns}', 'default').replaceAll('{u}', 'u'));
}

export async function readCorpus(): Promise<Sample[]> {
  const samples: Sample[] = [];
  const files = readdirSync(join(TRANSCRIPTS, 'cases'), { recursive: true, encoding: 'utf8' });
  for (const file of files.filter((name) => name.endsWith('.mjs')).sort()) {
    const { steps, since } = (await import(pathToFileURL(join(TRANSCRIPTS, 'cases', file)).href)).default;
    // The samples are for clusters of the default release.
    if (since !== undefined) continue;
    const expected = readFileSync(join(TRANSCRIPTS, 'expected', file.replace(/mjs$/, 'json')), 'utf8');
    const answers = JSON.parse(expected) as { name: string; answer: { status?: number } }[];
    for (const step of steps as TranscriptStep[]) {
      const target = step.path ?? step.watch;
      if (typeof target !== 'string') continue;
      const method = step.method ?? (step.body === undefined ? 'GET' : 'POST');
      const status = answers.find(({ name }) => name === (step.name ?? `${method} ${target}`))?.answer.status;
      const [path = '', query] = withVariables(target).split('?');
      const body = isJson(step.body) && !Buffer.isBuffer(step.body) ? withVariables(step.body) : undefined;
      const accepted = status === undefined ? step.quiet === true : status < 300;
      const headers = withVariables(step.headers ?? {});
      samples.push({ method, path, query: new URLSearchParams(query), headers, body, accepted });
    }
  }
  return samples;
}
