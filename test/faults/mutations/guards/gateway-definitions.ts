import type { Guard } from '../guards.ts';

const INSTALL = 'src/apiserver/bootstrap/gateway-install.ts';
const TESTS = 'test/unit/apiserver/bootstrap/gateway-api.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: "--gateway-api does not overwrite a user's CRD",
    file: INSTALL,
    find: "missing.map((definition) => ({ type: 'absent', key: keyOfDefinition(definition) }))",
    replace: '[]',
    test: `${TESTS} > a user's copy is not overwritten, even if it is created meanwhile`,
  },
  {
    guard: "--gateway-api does not take the names of a user's CRD",
    file: INSTALL,
    find: 'establish(created, others,',
    replace: 'establish(created, [],',
    test: `${TESTS} > a CRD whose kind another has taken is not established`,
  },
  {
    guard: 'a full cluster can start with --gateway-api, and change its settings',
    file: INSTALL,
    find: 'if (!(error instanceof NoSpaceError)) throw error;',
    replace: 'throw error;',
    test: `${TESTS} > only a lack of room is left to the resync, and it is logged`,
  },
  {
    guard: "a user's CRD without a manager counts as use of a protected cluster",
    file: 'src/management/lifecycle/guards/restore-protection.ts',
    find: 'GATEWAY_DEFINITIONS.includes(metadata.name!)',
    replace: 'true',
    test: 'test/unit/management/lifecycle/guards/protection.guards.test.ts > deletion protection > takes the CRDs of gatewayApi for unused, and no other CRD without a manager',
  },
];
