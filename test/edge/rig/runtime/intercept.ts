export type AnyFunction = (...args: unknown[]) => unknown;

export function intercept<T extends object>(
  owner: T,
  method: string,
  around: (original: AnyFunction, args: unknown[], self: T) => unknown,
): void {
  const original = Reflect.get(owner, method) as AnyFunction;
  Reflect.set(owner, method, function (this: T, ...args: unknown[]) {
    return around(original.bind(this), args, this);
  });
}
