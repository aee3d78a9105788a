/**
 * Keeps one copy of each equal part of a definition's schemas. Generated definitions repeat descriptions and whole
 * pod templates many times, within a version and across versions.
 */
import { isObject, type JsonObject, type JsonValue, setKey } from '../../machinery/api/object.ts';
import { regexSize } from '../../util/regex-size.ts';
import { MAX_REGEX_SIZE } from '../../util/user-regex.ts';

/** Sizes in V8 with pointer compression, as workerd builds it. */
const STRING_BYTES = 16;
const CONTAINER_BYTES = 32;
const MEMBER_BYTES = 8;
/** What server-side apply derives from a schema node, and from each of its properties. */
const NODE_BYTES = 48;
const OBJECT_NODE_BYTES = 200;
const PROPERTY_BYTES = 80;
/** A pattern's instructions. The rest of its compiled form is bounded by the cache that holds it. */
const INSTRUCTION_BYTES = 64;

interface Pooled {
  value: JsonValue;
  id: number;
}

export class SchemaPool {
  /** Estimated memory of the pooled parts, and of what is derived from them. */
  bytes = 0;
  readonly #scalars = new Map<JsonValue, Pooled>();
  readonly #containers = new Map<string, Pooled>();
  readonly #patterns = new Set<string>();

  /** Returns an equal schema made of pooled parts. It reuses its argument, and nothing may change the result. */
  share(schema: JsonValue): JsonValue {
    return this.#pooled(schema).value;
  }

  #pooled(value: JsonValue): Pooled {
    if (!Array.isArray(value) && !isObject(value)) return this.#scalars.get(value) ?? this.#addScalar(value);
    let signature = Array.isArray(value) ? '[' : '{';
    const keys = Object.keys(value);
    for (const key of keys) {
      const member = this.#pooled((value as JsonObject)[key] ?? null);
      setKey(value as JsonObject, key, member.value);
      signature += Array.isArray(value) ? `${member.id},` : `${this.#pooled(key).id}:${member.id},`;
    }
    const known = this.#containers.get(signature);
    if (known !== undefined) return known;
    this.bytes += CONTAINER_BYTES + MEMBER_BYTES * keys.length + (isObject(value) ? this.#derivedBytes(value) : 0);
    const made = { value, id: this.#scalars.size + this.#containers.size };
    this.#containers.set(signature, made);
    return made;
  }

  #addScalar(value: JsonValue): Pooled {
    this.bytes += STRING_BYTES;
    if (typeof value === 'string') this.bytes += value.length * (/[^\0-\xff]/.test(value) ? 2 : 1);
    const made = { value, id: this.#scalars.size + this.#containers.size };
    this.#scalars.set(value, made);
    return made;
  }

  #derivedBytes({ type, properties, pattern }: JsonObject): number {
    const fields = isObject(properties) ? Object.keys(properties).length : 0;
    const bytes =
      (typeof type === 'string' && type !== 'object' ? NODE_BYTES : OBJECT_NODE_BYTES) + fields * PROPERTY_BYTES;
    if (typeof pattern !== 'string' || this.#patterns.has(pattern)) return bytes;
    this.#patterns.add(pattern);
    const size = regexSize(pattern);
    // A larger pattern is never compiled, and must not keep an older snapshot from being restored.
    return size > MAX_REGEX_SIZE ? bytes : bytes + INSTRUCTION_BYTES * size;
  }
}
