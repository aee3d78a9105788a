/** kube-apiserver's flags for things that Gunwale does not have. */

import { unitsOf } from '../../machinery/api/quantity.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { flagGroup, ignored, refused } from './group.ts';
import { previousMinorError } from './release.ts';
import {
  bool,
  checked,
  converted,
  duration,
  file,
  float,
  integer,
  ipAddress,
  list,
  map,
  oneOf,
  orEmpty,
  signedDuration,
  string,
  type ValueType,
} from './values.ts';

const NO_ETCD = "data is stored in Gunwale's own replicas, not in etcd";
const NO_WATCH_CACHE = 'watches are served from the history of the replicas';
const NO_PPROF = '/debug/pprof is never served';
const NO_KLOG = 'the log has one level and one format';
const NO_PEERS = 'requests are never proxied to a peer API server';
const NO_ELECTIONS = 'there is no coordinated leader election';
const NO_START_UP = 'there are no start-up hooks to wait for';
const NO_THROTTLE = 'each isolate sends one audit batch at a time';
const LABELS_CAPPED = "label sets are capped already; use Prometheus's metric_relabel_configs";

const quantity = converted(string('SIZE'), (text) => unitsOf(text, 0));
const listOf = (form: string, pattern: RegExp): ValueType<string[]> =>
  list(checked(string(form), (text) => !pattern.test(text) && `must be ${form}`));
const mediaType = oneOf('application/json', 'application/yaml', 'application/vnd.kubernetes.protobuf');

/** Keeps passwords out of `/flagz`. */
const withUrls = (type: ValueType<string[]>): ValueType<string[]> => ({
  ...type,
  show: (text) => `[${text.replace(/\/\/[^/]*@/g, '//')}]`,
});

export const unsupportedFlags = flagGroup({
  'etcd-servers': ignored(withUrls(list(string('URL'))), NO_ETCD),
  'etcd-servers-overrides': ignored(withUrls(listOf('GROUP/RESOURCE#URL', /^[^#/]*\/[^#/]+#[^#]+$/)), NO_ETCD),
  'etcd-cafile': ignored(file, NO_ETCD),
  'etcd-certfile': ignored(file, NO_ETCD),
  'etcd-keyfile': ignored(file, NO_ETCD),
  'etcd-prefix': ignored(string(), NO_ETCD),
  'etcd-count-metric-poll-period': ignored(signedDuration, NO_ETCD),
  'etcd-db-metric-poll-interval': ignored(signedDuration, NO_ETCD),
  'etcd-healthcheck-timeout': ignored(signedDuration, NO_ETCD),
  'etcd-readycheck-timeout': ignored(signedDuration, NO_ETCD),
  'lease-reuse-duration-seconds': ignored(integer(), NO_ETCD),
  'storage-backend': ignored(orEmpty(oneOf('etcd3')), NO_ETCD),
  'storage-media-type': ignored(orEmpty({ ...mediaType, placeholder: 'TYPE' }), NO_ETCD),
  'delete-collection-workers': ignored(integer(), 'collections are deleted in batches'),
  'watch-cache': ignored(bool, NO_WATCH_CACHE),
  'watch-cache-sizes': ignored(listOf('RESOURCE#N', /^[^#]+#\d+$/), NO_WATCH_CACHE),
  'default-watch-cache-size': ignored(integer(), NO_WATCH_CACHE),
  'livez-grace-period': ignored(duration, NO_START_UP),
  'storage-initialization-timeout': ignored(duration, NO_START_UP),
  profiling: ignored(bool, NO_PPROF),
  'contention-profiling': ignored(bool, NO_PPROF),
  v: ignored(integer(0, 2 ** 31 - 1), NO_KLOG),
  vmodule: ignored(map(integer(0)), NO_KLOG),
  'logging-format': ignored(oneOf('text', 'json'), NO_KLOG),
  'log-flush-frequency': ignored(duration, NO_KLOG),
  'log-json-info-buffer-size': ignored(quantity, NO_KLOG),
  'log-json-split-stream': ignored(bool, NO_KLOG),
  'log-text-info-buffer-size': ignored(quantity, NO_KLOG),
  'log-text-split-stream': ignored(bool, NO_KLOG),
  'peer-advertise-ip': ignored(ipAddress, NO_PEERS),
  'peer-advertise-port': ignored(orEmpty(integer(0, 65535)), NO_PEERS),
  'peer-ca-file': ignored(file, NO_PEERS),
  'coordinated-leadership-lease-duration': ignored(duration, NO_ELECTIONS),
  'coordinated-leadership-renew-deadline': ignored(duration, NO_ELECTIONS),
  'coordinated-leadership-retry-period': ignored(duration, NO_ELECTIONS),
  'audit-log-batch-throttle-enable': ignored(bool, NO_THROTTLE),
  'audit-log-batch-throttle-qps': ignored(float(), NO_THROTTLE),
  'audit-log-batch-throttle-burst': ignored(integer(), NO_THROTTLE),
  'audit-webhook-batch-throttle-enable': ignored(bool, NO_THROTTLE),
  'audit-webhook-batch-throttle-qps': ignored(float(), NO_THROTTLE),
  'audit-webhook-batch-throttle-burst': ignored(integer(), NO_THROTTLE),
  'permit-address-sharing': ignored(bool, 'SO_REUSEADDR is always set'),
  'show-hidden-metrics-for-version': {
    ...ignored(orEmpty(string('VERSION')), 'no metric is hidden'),
    releaseError: (version: string, release: Release) => previousMinorError([version], release),
  },

  'encryption-provider-config': refused(
    file,
    'Secrets are encrypted under the root key, and no other provider or resource can be chosen; see gunwale cluster encrypt',
  ),
  'encryption-provider-config-automatic-reload': refused(
    bool,
    'keys are rotated with gunwale cluster encrypt --rotate-key',
    'false',
  ),
  'egress-selector-config-file': refused(
    file,
    "outbound calls cannot use a Konnectivity proxy; see gunwale egress and a cluster's --allow-egress",
  ),
  'tracing-config-file': refused(file, 'no OpenTelemetry spans are produced'),
  'debug-socket-path': refused(file, 'there is no pprof; use --inspect'),
  'enable-logs-handler': refused(bool, 'a Worker has no /var/log to serve', 'false'),
  'permit-port-sharing': refused(bool, 'a second server on the port would be a different cluster', 'false'),
  'max-connection-bytes-per-sec': refused(integer(), 'streams are not throttled', '0'),
  'allow-metric-labels': refused(string(), LABELS_CAPPED),
  'allow-metric-labels-manifest': refused(file, LABELS_CAPPED),
});
