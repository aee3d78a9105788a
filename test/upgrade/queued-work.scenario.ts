import { RELEASE_0_2_0, RELEASE_0_4_0 } from '../support/release.ts';
import { testQueuedWork } from './queued-work.ts';

testQueuedWork('0.2.0', RELEASE_0_2_0);
testQueuedWork('0.4.0', RELEASE_0_4_0);
