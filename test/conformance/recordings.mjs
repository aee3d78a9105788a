// What kube-apiserver responded. `expected/` has every step for the oldest release. `expected-RELEASE/` has, by position,
// only the steps that differ from the release before.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const PREFIX = 'expected-';

const compareReleases = (a, b) => a.localeCompare(b, 'en', { numeric: true });
const read = (file, fallback) => (existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : fallback);

function write(file, value) {
  if (Object.keys(value).length === 0) return rmSync(file, { force: true });
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `${JSON.stringify(value, null, 1)}\n`);
}

/** The releases that have a folder of differences, oldest first. */
const laterReleases = (root) =>
  readdirSync(root)
    .filter((name) => name.startsWith(PREFIX))
    .map((name) => name.slice(PREFIX.length))
    .sort(compareReleases);

function stepsAfter(root, name, releases) {
  const steps = read(join(root, 'expected', `${name}.json`), []);
  for (const release of releases) {
    for (const [position, step] of Object.entries(read(join(root, PREFIX + release, `${name}.json`), {}))) {
      if (position < steps.length && steps[position].name !== step.name)
        throw new Error(`The steps of ${name} have changed. Record it again from Kubernetes ${release}.`);
      steps[position] = step;
    }
  }
  return steps;
}

/** Whether a case is for this release. One that needs a newer API names its first release in `since`. */
export const appliesTo = ({ since }, release) => since === undefined || compareReleases(since, release) <= 0;

export const readRecording = (root, name, release) =>
  stepsAfter(
    root,
    name,
    laterReleases(root).filter((one) => compareReleases(one, release) <= 0),
  );

/** A release is stored as differences once it has a folder, or is newer than one that has. */
export function writeRecording(root, name, release, steps) {
  const later = laterReleases(root);
  if (!later.some((one) => compareReleases(one, release) <= 0))
    return write(join(root, 'expected', `${name}.json`), steps);
  const earlier = stepsAfter(
    root,
    name,
    later.filter((one) => compareReleases(one, release) < 0),
  );
  const differing = [...steps.entries()].filter(([at, step]) => JSON.stringify(step) !== JSON.stringify(earlier[at]));
  write(join(root, PREFIX + release, `${name}.json`), Object.fromEntries(differing));
}
