/** Requests that a cluster sends to its own applications and webhooks, so that the report can tell whether they respond. */

/** Relative to a cluster. Takes `namespace`, `name` and `kind` in its query, and gives {@link Probes}. */
export const INGRESS_PROBES_PATH = '/gunwale/ingress/probes';
/** Gives {@link ServiceWebhooks}. */
export const WEBHOOKS_PATH = '/gunwale/webhooks';
/** Takes `kind`, `name` and `webhook` of a {@link ServiceWebhook} in its query, and gives {@link Probes}. */
export const WEBHOOK_PROBES_PATH = '/gunwale/webhooks/probes';

/** The outcome of one request. */
export interface Probe {
  /** The Service that it was meant for: its name, or `NAMESPACE/NAME` if that is another namespace than the route's. */
  service: string;
  url: string;
  status: number;
  /** The cause, if the status is Gunwale's own and not the pod's. */
  message?: string;
}

export interface Probes {
  /** Empty if there is nothing to ask, as when the pods are simulated. */
  probes: Probe[];
}

/** An admission or conversion webhook that names a Service. */
export interface ServiceWebhook {
  kind: 'ValidatingWebhookConfiguration' | 'MutatingWebhookConfiguration' | 'CustomResourceDefinition';
  name: string;
  /** Empty for a conversion webhook. */
  webhook: string;
  service: { namespace: string; name: string; port: number };
}

export interface ServiceWebhooks {
  webhooks: ServiceWebhook[];
}

/** With any other status, the application has answered. */
export const isFailedProbe = ({ status }: Probe): boolean => [502, 503, 504].includes(status);
