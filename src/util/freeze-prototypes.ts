/**
 * Makes the built-in prototypes immutable, so that a user's string in a property path cannot change state that all
 * clusters in the isolate share. Every entry point imports this module first.
 */
const prototypeOf: (value: unknown) => object = Object.getPrototypeOf;

const ERRORS = [Error, AggregateError, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
const TYPED_ARRAYS = [Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array];
const WIDE_ARRAYS = [Float32Array, Float64Array, BigInt64Array, BigUint64Array];
const VALUES = [Array, String, Number, Boolean, BigInt, Symbol, Date, Map, Set, WeakMap, WeakSet, WeakRef, Promise];

/** Objects of these classes assign names that their prototype has too: `labels.constructor`, `error.name`. */
const OVERRIDABLE: object[] = [Object, Function, ...ERRORS].map(({ prototype }) => prototype);

/**
 * Not RegExp: V8 runs every regular expression ten times slower once its prototype changes in any way, and no property
 * path leads there from data.
 */
const PROTOTYPES: object[] = [
  ...OVERRIDABLE,
  ...[...VALUES, ...TYPED_ARRAYS, ...WIDE_ARRAYS, ArrayBuffer, DataView].map(({ prototype }) => prototype),
  ...[[].values(), new Map().values(), new Set().values(), ''[Symbol.iterator]()].map(prototypeOf),
  ...[async () => {}, function* () {}, async function* () {}].map(prototypeOf),
];

/** A read-only inherited property would also forbid an own property of that name. */
function allowOverrides(prototype: object): void {
  for (const key of Reflect.ownKeys(prototype)) {
    const { value, writable } = Object.getOwnPropertyDescriptor(prototype, key)!;
    if (!writable) continue;
    Object.defineProperty(prototype, key, {
      get: () => value,
      set(this: object, own: unknown) {
        Object.defineProperty(this, key, { value: own, writable: true, enumerable: true, configurable: true });
      },
    });
  }
}

/** A path such as `toString.x` or `constructor.keys` ends at one of these. */
const functionsOf = (prototype: object): unknown[] =>
  Object.values(Object.getOwnPropertyDescriptors(prototype)).flatMap(({ value }) =>
    typeof value === 'function' ? [value] : [],
  );

// Two versions of the bundle may share an isolate.
if (Object.isExtensible(Object.prototype)) {
  // `__proto__` becomes a key like any other.
  Reflect.deleteProperty(Object.prototype, '__proto__');
  const functions = [Object, Array, String, Number, Boolean, BigInt].flatMap(({ prototype }) => functionsOf(prototype));
  OVERRIDABLE.forEach(allowOverrides);
  for (const target of functions) Object.freeze(target);
  for (const first of PROTOTYPES)
    for (let target: object | null = first; target !== null; target = prototypeOf(target)) Object.freeze(target);
}
