import { testTutorial } from './tutorial.ts';

testTutorial();
