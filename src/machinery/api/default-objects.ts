import table from '#tables/bootstrap';
import changes from '#tables/bootstrap.changes';
import type { Release } from './releases.ts';
import { releaseTable } from './table-changes.ts';

export type DefaultObjects = typeof table;

/** The objects of a new kube-apiserver with default flags, by resource. */
export const defaultObjects: (release: Release) => DefaultObjects = releaseTable(table, changes);
