import type { Guard } from '../guards.ts';

const ROTATION = 'test/unit/management/rotation.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'finishing drops the old CA',
    file: 'src/management/rotation/keys.ts',
    find: 'retiringCA: _retired, ',
    replace: '',
    test: `${ROTATION} > certificates of the old CA work until the rotation finishes, and issued tokens throughout`,
  },
  {
    guard: 'the old CA stays trusted until the rotation finishes',
    file: 'src/management/rotation/keys.ts',
    find: ' retiringCA: keys.ca.cert,',
    replace: '',
    test: `${ROTATION} > certificates of the old CA work until the rotation finishes, and issued tokens throughout`,
  },
  {
    guard: 'finishing drops the old service account key',
    file: 'src/management/rotation/keys.ts',
    find: '.slice(0, 1)',
    replace: '',
    test: `${ROTATION} > service account tokens of the old key work until the rotation finishes`,
  },
  {
    guard: 'the old service account key stays until the rotation finishes',
    file: 'src/management/rotation/keys.ts',
    find: ', ...keys.serviceAccount',
    replace: '',
    test: `${ROTATION} > service account tokens of the old key work until the rotation finishes`,
  },
  {
    guard: "finishing replaces the front proxy's keys",
    file: 'src/management/rotation/keys.ts',
    find: '      ...(next && { frontProxyCA: next.ca, frontProxy: next.client }),\n',
    replace: '',
    test: `${ROTATION} > finishing a rotation replaces the keys of the front proxy`,
  },
  {
    guard: 'supplied keys are not rotated',
    file: 'src/management/rotation/subresource.ts',
    find: 'supplied.length > 0',
    replace: 'false',
    test: `${ROTATION} > keys that the operator supplies are not rotated, and the error says how`,
  },
  {
    guard: 'a rotation runs between operations',
    file: 'src/management/rotation/subresource.ts',
    find: 'betweenOperations(writer, (fenced) => applyPhase(fenced, wanted, stored?.keys))',
    replace: 'applyPhase(writer, wanted, stored?.keys)',
    test: `${ROTATION} > a rotation is refused during a restore, also if that begins at the last moment`,
  },
  {
    guard: 'concurrent requests begin one rotation',
    file: 'src/management/rotation/subresource.ts',
    find: '    changed = due(keys);\n',
    replace: '',
    test: `${ROTATION} > concurrent requests begin one rotation`,
  },
  {
    guard: 'a failure to publish the CAs is reported',
    file: 'src/management/rotation/subresource.ts',
    find: '.catch(askToRepeat)',
    replace: '.catch(() => undefined)',
    test: `${ROTATION} > repeating an interrupted phase completes it without another key`,
  },
  {
    guard: 'a rotation changes only the chosen keys',
    file: 'src/management/rotation/subresource.ts',
    find: 'kinds.includes(kind) && ',
    replace: '',
    test: `${ROTATION} > service account tokens of the old key work until the rotation finishes`,
  },
];
