/** Responses by which `gunwale doctor --full` observes Cloudflare's edge. They read and write no cluster's data. */
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { hasPassedEdge } from '../apiserver/request/compression.ts';
import { badRequest } from '../machinery/status/status.ts';
import { type EdgeReport, MAX_PROBE_SILENCE_MS, PROBE_HEADER, probePage } from '../protocol/edge.ts';
import type { IsolateDeployment } from './deployment.ts';

const UNCHANGED = { 'content-type': 'text/plain', 'cache-control': 'no-store, no-transform' };
/** Several milliseconds of work. */
const CLOCK_READS = 200_000;

export async function serveEdgeProbe(request: ClientRequest, deployment: IsolateDeployment): Promise<Response> {
  const query = new URL(request.url).searchParams;
  const [status, silenceMs] = [query.get('status'), query.get('silenceMs')];
  if (status !== null) return errorPage(status);
  if (silenceMs !== null) return silentResponse(Number(silenceMs), query.has('firstByte'), request.signal);
  const { headers, cf } = request;
  const report: EdgeReport = {
    hasPassedEdge: hasPassedEdge(request),
    acceptEncoding: headers.get('accept-encoding'),
    clientAcceptEncoding: (cf?.clientAcceptEncoding as string | undefined) ?? null,
    probeHeader: headers.get(PROBE_HEADER),
    clockAdvanceMs: clockAdvance(),
    ingressDomain: deployment.environment.ingressDomain ?? null,
  };
  return Response.json(report, { headers: { 'cache-control': 'no-store' } });
}

function errorPage(status: string): Response {
  const page = probePage(status);
  if (page === undefined) throw badRequest('status must be 502 or 504');
  return new Response(`${page}\n`, { status: Number(status), headers: UNCHANGED });
}

/** Ends with a byte after the silence. */
function silentResponse(ms: number, hasFirstByte: boolean, signal: AbortSignal): Response {
  if (!(ms >= 0 && ms <= MAX_PROBE_SILENCE_MS)) throw badRequest(`silenceMs must be from 0 to ${MAX_PROBE_SILENCE_MS}`);
  const { readable, writable } = new IdentityTransformStream();
  const writer = writable.getWriter();
  const writeByte = (): Promise<void> => writer.write(Uint8Array.of(0x0a));
  const respond = async (): Promise<void> => {
    if (hasFirstByte) await writeByte();
    await scheduler.wait(ms, { signal });
    await writeByte();
    await writer.close();
  };
  // It fails only if the client has left.
  respond().catch(() => undefined);
  return new Response(readable, { headers: UNCHANGED });
}

function clockAdvance(): number {
  const started = Date.now();
  let latest = started;
  for (let read = 0; read < CLOCK_READS; read++) latest = Date.now();
  return latest - started;
}
