/** Runs before each unit test file. */
import * as fc from 'fast-check';
import { afterAll } from 'vitest';
import { removeFileFolder } from '../temporary.ts';

fc.configureGlobal({ seed: Number(process.env.PROPERTY_SEED ?? 1) });

afterAll(removeFileFolder);
