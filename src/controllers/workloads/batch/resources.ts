import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import type { Resource } from '../../../machinery/api/resource.ts';

export const jobs: Resource = builtinRow('batch/v1', 'jobs');
export const cronJobs: Resource = builtinRow('batch/v1', 'cronjobs');
