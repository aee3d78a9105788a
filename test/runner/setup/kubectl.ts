import { provideKubectl } from '../kubectl.ts';

provideKubectl();
