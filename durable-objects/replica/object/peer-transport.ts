import type { Driver } from '../driver/driver.ts';
import { Transport } from '../driver/transport.ts';
import type { Peers } from './peers.ts';

/** Whether a driver has been stopped. */
export interface Life {
  over: boolean;
}

/**
 * Carries a driver's Raft messages over the connections to its peers. `together`: all run on one machine. They then
 * compete for CPU, so the leader replicates to a quorum at once and to the others in batches.
 */
export function peerTransport(
  driver: Driver,
  peers: Peers,
  life: Life,
  together: boolean,
  now: () => number,
): Transport {
  return new Transport({
    post: (peer, frame, timeoutMs) => {
      const response = peers.post(peer, frame, timeoutMs);
      if (life.over || driver.asleep) peers.disconnect();
      return response;
    },
    isConnected: (peer) => peers.isConnected(peer),
    roundTrips: driver.roundTrips,
    report: () => driver.report(),
    heard: (peer, report) => driver.heard(peer, report),
    step: (messages) => driver.step(messages),
    unreachable: (peer) => driver.unreachable(peer),
    now,
    schedule: (ms, run) => void setTimeout(run, ms),
    enough: () => (together ? driver.majorityOfOthers : undefined),
  });
}
