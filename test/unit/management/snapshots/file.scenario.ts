// The files in testdata are a promise to users: add one for a new version, and never change the others.
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { saveSnapshot } from '../../../../src/cli/snapshot/save.ts';
import { openSnapshot, type SnapshotSource } from '../../../../src/cli/snapshot/source.ts';
import { decrypted, encrypted } from '../../../../src/management/snapshots/envelope.ts';
import { initialReadState, SnapshotError, verifiedLines } from '../../../../src/management/snapshots/format.ts';
import { fileOf } from '../../../support/snapshots.ts';

const fixture = (name: string): Buffer => readFileSync(join(import.meta.dirname, 'testdata', name));
const FILE = fixture('v1.jsonl');
const ROOT_KEY = 'A'.repeat(43);

async function objectsIn(file: Uint8Array | string, secret = ROOT_KEY): Promise<number> {
  const state = initialReadState();
  await buffer(
    verifiedLines(
      decrypted([Buffer.from(file)], () => secret),
      state,
    ),
  );
  return state.objects;
}

it('opens the files of version 1', async () => {
  expect(await objectsIn(FILE)).toBe(5);
  expect(await objectsIn(fixture('v1-passphrase.txt'), 'sample')).toBe(5);
  expect(await objectsIn(fixture('v1-root-key.txt'), `${generateRootKey()},${ROOT_KEY}`)).toBe(5);
  expect(await objectsIn(`\uFEFF${FILE.toString().replaceAll('\n', '\r\n')}\n`)).toBe(5);
});

it('refuses every truncation and every changed byte', async () => {
  for (let at = 0; at < FILE.length - 1; at++) {
    await expect(objectsIn(FILE.subarray(0, at))).rejects.toBeInstanceOf(SnapshotError);
    await expect(objectsIn(FILE.with(at, FILE[at]! ^ 1))).rejects.toBeInstanceOf(SnapshotError);
  }
});

it.each([
  ['is empty', ''],
  ['not a Gunwale snapshot', 'apiVersion: v1\n'],
  ['format version 2', FILE.toString().replace('"version":1', '"version":2')],
  ['data follows', `${FILE}${FILE}`],
  ['too long', 'x'.repeat(4 << 20)],
])('says "%s"', async (message, file) => {
  await expect(objectsIn(file)).rejects.toThrow(message);
});

it('refuses a wrong key, and an encrypted file with a piece missing', async () => {
  const lines = FILE.toString()
    .split(/^/m)
    .map((line) => Buffer.from(line));
  const pieces = await Array.fromAsync(encrypted(lines, 'root-key', ROOT_KEY));
  await expect(objectsIn(Buffer.concat(pieces), generateRootKey())).rejects.toThrow('root key is wrong');
  for (const at of pieces.keys())
    await expect(objectsIn(Buffer.concat(pieces.toSpliced(at, 1)))).rejects.toBeInstanceOf(SnapshotError);
});

it('replaces a file only with a whole snapshot, readable by its owner', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-snapshot-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [path, keyFile] = [join(folder, 'backup'), join(folder, 'key')];
  const source = (bytes: Buffer): SnapshotSource => ({ label: 'test', open: async () => [bytes] });
  writeFileSync(path, 'older', { mode: 0o644 });
  await expect(saveSnapshot(source(FILE.subarray(0, -9)), path, {})).rejects.toThrow('truncated');
  expect([readdirSync(folder), readFileSync(path, 'utf8')]).toEqual([['backup'], 'older']);
  await saveSnapshot(source(FILE), path, {});
  expect([readFileSync(path), statSync(path).mode & 0o777]).toEqual([FILE, 0o600]);

  writeFileSync(keyFile, new Uint8Array([0xff, 0xfe, 0x80]));
  await saveSnapshot(source(FILE), path, { keyFile });
  await expect(openSnapshot(path, {})).rejects.toThrow('--key-file');
  expect((await openSnapshot(path, { keyFile })).objects).toBe(5);
});

it('names an object that cannot be restored, and does not save it over a good file', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-snapshot-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'backup');
  const bad = fileOf(FILE.toString().replace('"grüß dich"', '1').split('\n').slice(0, -2));
  const fault = /object 2 of the snapshot is invalid \(configmaps "default\/greeting"\): cannot unmarshal number/;
  writeFileSync(path, FILE);
  await expect(saveSnapshot({ label: 'test', open: async () => [bad] }, path, {})).rejects.toThrow(fault);
  expect([readFileSync(path), readFileSync(`${path}.unrestorable`)]).toEqual([FILE, bad]);
  await expect(openSnapshot(`${path}.unrestorable`, {})).rejects.toThrow(fault);

  writeFileSync(path, FILE.toString().replace('"grüß dich"', '1'));
  await expect(openSnapshot(path, {})).rejects.toThrow('checksum');
  expect((await openSnapshot(join(import.meta.dirname, 'testdata/f110e01-odd-values.jsonl'), {})).objects).toBe(9);
});
