/** Where a deployment serves the standalone client, and how a user installs it. */

import { shellWord } from './shell.ts';

const FILE = 'gunwale.cjs';
export const CLIENT_PATH = `/client/${FILE}`;
export const CLIENT_CHECKSUM_PATH = `${CLIENT_PATH}.sha256`;

/** Undefined unless `text` is the content of {@link CLIENT_CHECKSUM_PATH}. */
export const parseChecksum = (text: string): string | undefined => /^[0-9a-f]{64}(?= )/.exec(text)?.[0];

/** For a POSIX shell. The checksum authenticates the file, so curl need not know a private CA. */
export function installCommand(origin: string, checksum: string, hasPrivateCA: boolean): string {
  return [
    `curl -fsSO --compressed ${hasPrivateCA ? '--insecure ' : ''}${shellWord(origin + CLIENT_PATH)}`,
    `echo '${checksum} *${FILE}' | sha256sum -c -`,
    `install ${FILE} /usr/local/bin/gunwale`,
  ].join(' && ');
}
