/** For test/e2e/hang.slow.ts: a server that computes without end on two inputs, and a quicker watchdog. */
import type { Edit } from './edit.ts';

/** For a request body that holds `hang-request`. */
const FAULT = `{
  const { decode } = TextDecoder.prototype;
  TextDecoder.prototype.decode = function (...input) {
    const text = decode.apply(this, input);
    while (text.includes('hang-' + 'request')) new Array(100).fill(text);
    return text;
  };
}`;
const FIRST_IMPORT = "import '../../util/freeze-prototypes.ts';";
const FAULT_IMPORT = `import 'data:text/javascript;base64,${btoa(FAULT)}';`;

export const hang = (): Edit[] => [
  { file: 'src/local/worker/main.ts', find: FIRST_IMPORT, replace: FAULT_IMPORT + FIRST_IMPORT },
  { file: 'src/deployment/isolates/main.ts', find: FIRST_IMPORT, replace: FAULT_IMPORT + FIRST_IMPORT },
  {
    file: 'src/controllers/runtime/connection.ts',
    find: /const response = await api\(new DirectRequest\(/,
    replace: "while (path.includes('/hang-loop/')); $&",
  },
  { file: 'src/local/process/watchdog.ts', find: /const SILENT_SECONDS = \w+;/, replace: 'const SILENT_SECONDS = 2;' },
  { file: 'src/local/process/watchdog.ts', find: /const CHECK_MS = \w+;/, replace: 'const CHECK_MS = 200;' },
];
