export function withLock(
  root: string,
  name: string,
  say: (line: string) => void,
  step: () => Promise<void>,
): Promise<void>;
