import { RELEASE_0_2_0 } from '../support/release.ts';
import { testCopies } from './copies.ts';

testCopies('0.2.0', RELEASE_0_2_0);
