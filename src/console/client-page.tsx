/** How to install the standalone client. It needs no sign-in, which itself may need the client. */

import type { VNode } from 'preact';
import { CLIENT_CHECKSUM_PATH, CLIENT_PATH, installCommand, parseChecksum } from '../util/client-download.ts';
import { once, useSource } from './api/subscription.ts';
import { Command } from './components/command.tsx';
import { Loaded, Notice } from './components/states.tsx';

async function loadChecksum(signal: AbortSignal): Promise<{ checksum: string | undefined }> {
  const response = await fetch(CLIENT_CHECKSUM_PATH, { signal, credentials: 'omit', cache: 'no-store' });
  return { checksum: parseChecksum(await response.text()) };
}

export function ClientPage(): VNode {
  const state = useSource(() => once(loadChecksum), []);
  return (
    <section class="card install">
      <h1>Install the client</h1>
      <Loaded state={state}>
        {({ checksum }) =>
          checksum === undefined ? (
            <Notice title="This deployment serves no client">Ask its operator for the gunwale package.</Notice>
          ) : (
            <>
              <p>
                One file signs you in, manages clusters and joins nodes. It needs Node.js 20.18 or newer. Run this as
                root to fetch, verify and install it.
              </p>
              <Command text={installCommand(location.origin, checksum, true)} />
              <p>
                Or{' '}
                <a href={CLIENT_PATH} download="gunwale.cjs">
                  download the file
                </a>
                , compare its SHA-256 checksum with the one above, and run it with <code>node gunwale.cjs</code>.
              </p>
            </>
          )
        }
      </Loaded>
    </section>
  );
}
