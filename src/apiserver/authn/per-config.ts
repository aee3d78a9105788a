/** Makes one value for each configuration on first use, and keeps it as long as the configuration lives. */
export function perConfig<C extends object, V extends object>(make: (config: C) => V): (config: C) => V {
  const made = new WeakMap<C, V>();
  return (config) => {
    if (!made.has(config)) made.set(config, make(config));
    return made.get(config)!;
  };
}
