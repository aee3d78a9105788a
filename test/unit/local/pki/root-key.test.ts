import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { generateRootKey, operatorToken } from '../../../../src/apiserver/tenants/root-key.ts';
import { changeLocalRootKey } from '../../../../src/local/data/change-root-key.ts';
import { noteMembers, openDataFolder } from '../../../../src/local/data/data-folder.ts';
import { OPERATOR_KUBECONFIG, operatorKubeconfig } from '../../../../src/local/kubeconfig/kubeconfig.ts';
import { parseOptions } from '../../../../src/local/options.ts';
import { localRootKey, localRootKeyFile } from '../../../../src/local/pki/root-key.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

async function newFolder(): Promise<{ data: string; file: string; key: string }> {
  const data = temporaryFolder();
  openDataFolder(parseOptions(['--data', data]), 1);
  return { data, file: localRootKeyFile(data), key: await localRootKey(data) };
}

test.each([
  ['is missing', false],
  ['is not the root key of this data folder', generateRootKey()],
  ['does not hold a root key', ''],
] as const)('a key file that %s is refused and not replaced', async (message, content) => {
  const { data, file, key } = await newFolder();
  expect(statSync(file).mode & 0o777).toBe(0o600);
  noteMembers(data, 'main', [2, 3, 4]);
  if (content === false) rmSync(file);
  else writeFileSync(file, content);
  await expect(localRootKey(data)).rejects.toThrow(message);
  expect(existsSync(file) && readFileSync(file, 'utf8')).toBe(content);
  writeFileSync(file, `${key}\r\n`);
  expect(await localRootKey(data)).toBe(key);
});

test('after a rotation the operator has the new token, and the old key is refused', async () => {
  const [{ data, file, key }, next] = [await newFolder(), generateRootKey()];
  writeFileSync(join(data, OPERATOR_KUBECONFIG), await operatorKubeconfig('https://127.0.0.1', undefined, key));
  for (const ring of [[key, next], [next, key], [next]]) await changeLocalRootKey(data, ring.join());
  expect(readFileSync(join(data, OPERATOR_KUBECONFIG), 'utf8')).toContain(await operatorToken(next));
  writeFileSync(file, key);
  await expect(localRootKey(data)).rejects.toThrow('is not the root key');
});
