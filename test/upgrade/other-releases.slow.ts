/** The releases that copies.scenario.ts and queued-work.scenario.ts leave out, to keep CI short. */
import { RELEASE_0_3_0, RELEASE_0_4_0 } from '../support/release.ts';
import { testCopies } from './copies.ts';
import { testQueuedWork } from './queued-work.ts';

testCopies('0.4.0', RELEASE_0_4_0);
testQueuedWork('0.3.0', RELEASE_0_3_0);
