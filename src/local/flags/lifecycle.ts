import { type FlagGroup, flagGroup, setting } from './group.ts';
import { bool, duration, float, integer } from './values.ts';

export const shutdownFlags = flagGroup({
  'shutdown-delay-duration': {
    type: duration,
    default: '0s',
    help: 'how long to keep serving after a signal, while /readyz fails',
  },
  'shutdown-send-retry-after': {
    type: bool,
    default: 'false',
    help: 'keep listening while requests finish, and reject new ones with 429',
  },
  'shutdown-watch-termination-grace-period': {
    type: duration,
    default: '0s',
    help: 'time over which watches are ended at shutdown; 0: all at once',
  },
});

export const http2Flags = flagGroup({
  'goaway-chance': {
    type: float(0, 0.02),
    default: '0',
    help: 'fraction of HTTP/2 requests after which the client is told to reconnect',
  },
  'http2-max-streams-per-connection': {
    type: integer(0, 2 ** 31 - 1),
    default: '0',
    help: 'concurrent requests on an HTTP/2 connection; 0: 250',
  },
});

export const lifecycleFlags: readonly FlagGroup[] = [
  shutdownFlags,
  http2Flags,
  setting('min-request-timeout', 'minRequestTimeoutSeconds', {
    type: integer(0),
    default: '1800',
    help: 'a watch without a timeout ends after this many seconds, up to twice as many; 0: never',
  }),
];
