import { builtinRow } from '../../../../src/admission/lookup.ts';
import type { Resource } from '../../../../src/api/resource.ts';

export const jobs: Resource = builtinRow('batch/v1', 'jobs');
export const cronJobs: Resource = builtinRow('batch/v1', 'cronjobs');
