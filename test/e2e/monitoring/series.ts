/** The values of a metric's series whose labels include all of the given texts. */
export function valuesOf(text: string, name: string, ...labels: string[]): number[] {
  return text
    .split('\n')
    .filter((line) => line.split(/[{ ]/)[0] === name && labels.every((label) => line.includes(label)))
    .map((line) => Number(line.split(' ').at(-1)));
}
