/** One of the user's own kubeconfig files, and changes to it that keep everything else. */

import {
  accessSync,
  chmodSync,
  chownSync,
  constants,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../../machinery/api/object.ts';
import { parseYaml } from '../../machinery/codec/yaml/yaml.ts';
import { attempt } from '../attempt.ts';
import { isWindows } from '../platform/system.mjs';
import { say, UsageError } from '../usage.ts';
import { withField, withItem, withoutItem } from './editing.ts';
import { parseKubeconfig } from './reader.ts';
import { decode, type Encoded, followLinks } from './user-paths.ts';

export const KINDS = ['cluster', 'user', 'context'] as const;
export type Kind = (typeof KINDS)[number];

export interface Entry {
  file: UserFile;
  kind: Kind;
  name: string;
  /** What the file has under `cluster`, `user` or `context`. */
  fields: JsonObject;
}

const valueIn = (text: string): JsonObject | null => parseYaml(text).value as JsonObject | null;

/** Its methods throw UsageError. Only `save` writes. */
export class UserFile {
  readonly path: string;
  readonly exists: boolean;
  readonly #encode: Encoded['encode'];
  #text: string;
  #value: JsonObject;
  #isChanged = false;

  constructor(path: string) {
    this.path = path;
    this.exists = existsSync(path);
    try {
      const { text, encode } = decode(this.exists ? readFileSync(path) : Buffer.alloc(0));
      parseKubeconfig(path, text);
      this.#encode = encode;
      this.#text = valueIn(text) === null ? `${text}apiVersion: v1\nkind: Config\n` : text;
      this.#value = valueIn(this.#text) ?? {};
      if (Array.isArray(this.#value) || (this.#value.kind || 'Config') !== 'Config')
        throw new Error('its kind is not Config');
    } catch (error) {
      throw new UsageError(
        `The kubeconfig ${path} cannot be read, so it is left as it is: ${(error as Error).message}`,
      );
    }
  }

  get isChanged(): boolean {
    return this.#isChanged;
  }

  get current(): string {
    return String(this.#value['current-context'] ?? '');
  }

  entries(kind: Kind): Entry[] {
    return this.#items(kind).map((item) => ({
      file: this,
      kind,
      name: String(item?.name ?? ''),
      fields: (item?.[kind] ?? {}) as JsonObject,
    }));
  }

  setCurrent(name: string): void {
    if (name !== this.current)
      this.#change('current-context', name, () => withField(this.#text, 'current-context', name));
  }

  put(kind: Kind, name: string, fields: JsonObject): void {
    const items = this.#items(kind);
    const found = items.findIndex((item) => item?.name === name);
    const index = found < 0 ? items.length : found;
    const item = { name, ...items[index], [kind]: JSON.parse(JSON.stringify(fields)) };
    if (isDeepStrictEqual(item, items[index])) return;
    this.#change(`${kind}s`, items.toSpliced(index, 1, item), () => withItem(this.#text, `${kind}s`, index, item));
  }

  remove(kind: Kind, name: string): void {
    const items = this.#items(kind);
    const index = items.findIndex((item) => item?.name === name);
    this.#change(`${kind}s`, items.toSpliced(index, 1), () => withoutItem(this.#text, `${kind}s`, index));
  }

  /** Throws if the file is read-only, which a rename would not respect. */
  assertWritable(): void {
    try {
      if (this.exists) accessSync(this.path, constants.W_OK);
    } catch (error) {
      throw this.#unwritable(error);
    }
  }

  /** Replaces the file in one step, behind its links, with its mode and owner. */
  save(): void {
    const target = followLinks(this.path);
    const old = statSync(target, { throwIfNoEntry: false });
    const temporary = `${target}.${process.pid}.new`;
    try {
      writeFileSync(temporary, this.#encode(this.#text), { mode: 0o600, flag: 'wx', flush: true });
      const { uid, gid } = statSync(temporary);
      if (old && (old.uid !== uid || old.gid !== gid)) chownSync(temporary, old.uid, old.gid);
      if (old) chmodSync(temporary, old.mode);
      renameSync(temporary, target);
    } catch (error) {
      throw this.#unwritable(error);
    } finally {
      rmSync(temporary, { force: true });
    }
  }

  warnIfShared(): void {
    if (!isWindows && statSync(this.path).mode & 0o044)
      say(`Warning: other users may read the credentials in ${this.path}. "chmod 600" prevents that.`);
  }

  #unwritable(error: unknown): UsageError {
    const { code, message } = error as NodeJS.ErrnoException;
    const advice = code === 'EBUSY' ? ' If it is mounted into a container, mount its folder instead.' : '';
    return new UsageError(
      `The kubeconfig ${this.path} cannot be replaced, so it is left as it is: ${message}.${advice}`,
    );
  }

  #items(kind: Kind): (JsonObject | null)[] {
    return (this.#value[`${kind}s`] ?? []) as (JsonObject | null)[];
  }

  /** kubectl must read the edited text as the old one with just this change. An alias can defeat that. */
  #change(key: string, value: JsonObject[string], edit: () => string): void {
    const expected = { ...this.#value, [key]: value };
    const text = attempt(edit);
    const after = text && attempt(() => valueIn(text));
    if (text === undefined || !isDeepStrictEqual(after, expected))
      throw new UsageError(
        `The kubeconfig ${this.path} is left as it is, because its "${key}" cannot be changed alone. If it has YAML aliases or tags there, write them out.`,
      );
    [this.#text, this.#value, this.#isChanged] = [text, expected, true];
  }
}
