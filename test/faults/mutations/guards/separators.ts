import type { Guard } from '../guards.ts';

const SEPARATORS = 'test/unit/machinery/separators.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: "a Job's indexes are counted one fragment at a time",
    file: 'src/machinery/validation/batch/indexes.ts',
    find: 'fragments(indexes)',
    replace: "indexes.split(',')",
    test: `${SEPARATORS} > a Job's indexes are read one fragment at a time`,
  },
  {
    guard: "a Job's indexes are compared one fragment at a time",
    file: 'src/machinery/validation/batch/indexes.ts',
    find: 'of fragments(list)',
    replace: "of list.split(',')",
    test: `${SEPARATORS} > a Job's indexes are read one fragment at a time`,
  },
  {
    guard: "a comparison of a Job's indexes keeps no list of intervals",
    file: 'src/machinery/validation/batch/indexes.ts',
    find: '[validIntervals(a, completions),',
    replace: '[[...validIntervals(a, completions)].values(),',
    test: `${SEPARATORS} > a Job's indexes are read one fragment at a time`,
  },
  {
    guard: "a fragment of a Job's indexes has three parts at most",
    file: 'src/machinery/validation/batch/indexes.ts',
    find: "split('-', 3)",
    replace: "split('-')",
    test: `${SEPARATORS} > a Job's indexes are read one fragment at a time`,
  },
  {
    guard: 'only the start of a sysctl name is converted',
    file: 'src/machinery/validation/pods/security.ts',
    find: '.slice(0, MAX_SYSCTL)',
    replace: '',
    test: `${SEPARATORS} > only the start of a long sysctl name is converted`,
  },
  {
    guard: "a signer's name is split into three parts at most",
    file: 'src/machinery/validation/certificates/signer-names.ts',
    find: "split('/', 3)",
    replace: "split('/')",
    test: `${SEPARATORS} > the slashes of a signer's name are handled in batches`,
  },
  {
    guard: "the slashes of a trust bundle's signer are replaced in batches",
    file: 'src/machinery/meta/names.ts',
    find: "replaceMany(signer, '/', ':')",
    replace: "signer.replaceAll('/', ':')",
    test: `${SEPARATORS} > the slashes of a signer's name are handled in batches`,
  },
  {
    guard: "the slashes of the signer in a node's request are replaced in batches",
    file: 'src/apiserver/admission/node-restriction/pod-certificates.ts',
    find: "replaceMany(signer, '/', ':')",
    replace: "signer.replaceAll('/', ':')",
    test: `${SEPARATORS} > the slashes of a signer's name are handled in batches`,
  },
  {
    guard: 'a long text is joined in batches',
    file: 'src/util/text-builder.ts',
    find: 'this.#pieces.push(piece) < BATCH',
    replace: 'this.#pieces.push(piece) > 0',
    test: `${SEPARATORS} > the slashes of a signer's name are handled in batches`,
  },
  {
    guard: 'a long value is escaped in pieces',
    file: 'src/util/text-builder.ts',
    find: '/.{1,4096}/gsu',
    replace: '/.+/gsu',
    test: 'test/unit/util/text-builder.test.ts > escapeMany gives V8 no more than 4,096 characters at a time',
  },
  {
    guard: 'a value in an error is escaped in pieces',
    file: 'src/machinery/status/status.ts',
    find: 'escapeMany(text, ',
    replace: 'text.replace(',
    test: 'test/unit/util/text-builder.test.ts > quote escapes in pieces',
  },
];
