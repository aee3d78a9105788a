import type { Guard } from '../guards.ts';

const ENCRYPTION = 'test/unit/management/encryption.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'the old key stays until every page is rewritten',
    file: 'src/management/encryption/migration.ts',
    find: 'page.cursor === undefined ?',
    replace: 'true ?',
    test: `${ENCRYPTION} > a rotation drops the old key and history only after it has rewritten every record`,
  },
  {
    guard: 'a rotation drops the history under the old key',
    file: 'src/management/encryption/migration.ts',
    find: "      await tenant.keyspace().propose({ conditions: [], operations: [{ type: 'compact', key: REGISTRY_PREFIX }] });\n",
    replace: '',
    test: `${ENCRYPTION} > a rotation drops the old key and history only after it has rewritten every record`,
  },
  {
    guard: 'a rotation drops the old key',
    file: 'src/management/encryption/migration.ts',
    find: '      await dropKeysBefore(tenant, progress.version);\n',
    replace: '',
    test: `${ENCRYPTION} > a rotation drops the old key and history only after it has rewritten every record`,
  },
  {
    guard: 'a first encryption erases the plaintext',
    file: 'src/management/encryption/migration.ts',
    find: 'if (progress.hadPlaintext)',
    replace: 'if (false)',
    test: `${ENCRYPTION} > a first encryption ends only when every replica that held plaintext is swept and replaced`,
  },
  {
    guard: 'every replica is swept before it is copied',
    file: 'src/management/encryption/migration.ts',
    find: 'left.length > 0',
    replace: 'false',
    test: `${ENCRYPTION} > a first encryption ends only when every replica that held plaintext is swept and replaced`,
  },
  {
    guard: 'a first encryption waits for the new replicas',
    file: 'src/management/encryption/migration.ts',
    find: 'if (pending === undefined) return',
    replace: 'if (error === undefined) return',
    test: `${ENCRYPTION} > a first encryption ends only when every replica that held plaintext is swept and replaced`,
  },
  {
    guard: 'a replica that is not erased fails the encryption',
    file: 'src/management/encryption/migration.ts',
    find: '      if (error !== undefined) throw new Error(error);\n',
    replace: '',
    test: `${ENCRYPTION} > a first encryption ends only when every replica that held plaintext is swept and replaced`,
  },
  {
    guard: 'every encrypted prefix is rewritten',
    file: 'src/management/encryption/rewrite.ts',
    find: 'next ?? ENCRYPTED_PREFIXES[at + 1]',
    replace: 'next',
    test: `${ENCRYPTION} > a rotation drops the old key and history only after it has rewritten every record`,
  },
  {
    guard: "a rewrite overwrites no client's write",
    file: 'src/management/encryption/rewrite.ts',
    find: "records.map(({ key, modRevision }) => ({ type: 'revision', key, revision: modRevision }))",
    replace: '[]',
    test: `${ENCRYPTION} > keeps an update and a deletion that overtake the rewrite`,
  },
  {
    guard: 'a rotation waits for another operation',
    file: 'src/management/encryption/step.ts',
    find: '  if (blocked !== undefined) return blocked;\n',
    replace: '',
    test: `${ENCRYPTION} > a rotation waits for another operation`,
  },
  {
    guard: 'only system rewraps the deployment',
    file: 'src/management/encryption/rewrap.ts',
    find: "cluster.metadata.name !== 'system'",
    replace: 'false',
    test: `${ENCRYPTION} > a new root key is applied only through system, with the expected keys, and to half-created clusters too`,
  },
  {
    guard: 'a Worker with other root keys rewraps nothing',
    file: 'src/management/encryption/rewrap.ts',
    find: 'fingerprint !== (await fingerprintOf(ring))',
    replace: 'false',
    test: `${ENCRYPTION} > a new root key is applied only through system, with the expected keys, and to half-created clusters too`,
  },
  {
    guard: 'the former root key stays for scheduled snapshots',
    file: 'src/management/encryption/rewrap.ts',
    find: "if (after === '')",
    replace: 'if (false)',
    test: `${ENCRYPTION} > a new root key is applied only through system, with the expected keys, and to half-created clusters too`,
  },
  {
    guard: 'a half-created cluster is rewrapped too',
    file: 'src/management/encryption/rewrap.ts',
    find: ' ?? deployment.open(initialRef(cluster));',
    replace: ';\n  if (tenant === undefined) return false;',
    test: `${ENCRYPTION} > a new root key is applied only through system, with the expected keys, and to half-created clusters too`,
  },
];
