import { unitsOf } from '../../machinery/api/quantity.ts';
import {
  DEFAULT_COMPACTION_SECONDS,
  MAX_QUOTA_BYTES,
  MIN_QUOTA_BYTES,
} from '../../protocol/groups/replica-settings.ts';
import { type LoopName, loopNames } from '../../protocol/services/control-loops.ts';
import { withSuggestion } from '../suggest.ts';
import { names } from '../usage.ts';
import { type FlagGroup, flagGroup, setting, toggle } from './group.ts';
import { converted, duration, reject, string } from './values.ts';

/** 0 is the default, as for etcd. */
function quotaBytes(text: string): number {
  const bytes = /^\d{1,15}(\.\d+)?([MGT]i?|Ki|k)?$/.test(text) ? Number(unitsOf(text, 0)) : Number.NaN;
  if (bytes === 0) return MAX_QUOTA_BYTES;
  return bytes >= MIN_QUOTA_BYTES
    ? bytes
    : reject('must be at least 4Mi, in bytes or with a suffix such as 500Mi or 2G');
}

const controlLoop = (name: string): LoopName =>
  loopNames.find((known) => known === name) ??
  reject(
    withSuggestion(`unknown loop ${JSON.stringify(name)}; known are ${loopNames.join(', ')}`, name, [
      ...loopNames,
      'all',
      'none',
    ]),
  );

const seconds = converted(duration, (ms) => Math.ceil(ms / 1000));

export const storageFlags: readonly FlagGroup[] = [
  setting('control-loops', 'controlLoops', {
    type: converted(string('all|none|NAME,...'), (text) =>
      text === 'all' || text === 'none' ? text : names(text).map(controlLoop),
    ),
    default: 'all',
    help: `loops to run: ${loopNames.join(', ')}`,
  }),
  toggle(
    'enable-garbage-collector',
    'garbageCollection',
    'let a deletion add the orphan or foregroundDeletion finalizer; if false, turn the garbage-collector loop off too',
  ),
  setting('event-ttl', 'eventTTLSeconds', {
    type: seconds,
    default: '1h',
    help: 'how long events are kept; 0 is forever',
  }),
  flagGroup(
    {
      'etcd-compaction-interval': {
        type: seconds,
        default: '5m',
        help: 'how long history is kept for watches and pages; 0 is the default',
        notice: (value: number) => value === 0 && 'using 5m, because nothing else would compact the history',
      },
    },
    (values) => ({ compactionIntervalSeconds: values['etcd-compaction-interval'] || DEFAULT_COMPACTION_SECONDS }),
  ),
  setting('quota-backend-bytes', 'storageQuotaBytes', {
    type: converted(string('SIZE'), quotaBytes),
    default: '8Gi',
    help: 'size of a replica from which writes that grow it are refused',
  }),
];
