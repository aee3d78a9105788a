/** What a visitor sees in place of the application. Anyone may read it, so it names no address or cluster. */

import { UNKNOWN_HOST_PAGE } from '../../protocol/edge.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import { type Backend, type Endpoint, portFor, type Services } from './services.ts';

export class Page extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export class SimulatedPage extends Page {}

export const unknownHost = (): Page => new Page(404, UNKNOWN_HOST_PAGE);

export const ambiguousName = (): Page =>
  new Page(409, 'This name could belong to either of two namespaces, so it is not served. Give the rule another host.');

export const overloaded = (): Page =>
  new Page(429, 'This application is getting too many requests. Try again shortly.');

export const sentenceOf = (clause: string): string => `${clause[0]!.toUpperCase()}${clause.slice(1)}.`;

const pageOf = ({ message }: Problem): Page => new Page(503, sentenceOf(message));

/** The page if there is none. */
export function endpointsOf(services: Services, backend: Backend): readonly Endpoint[] | Page {
  const found = portFor(services, backend);
  if ('reason' in found) return pageOf(found);
  if (found.endpoints.length > 0) return found.endpoints;
  return found.problems ? pageOf(found.problems[0]!) : noReadyPod(backend.service);
}

export const noReadyPod = (service: string): Page => new Page(503, `The Service "${service}" has no ready pod.`);
