import { SIMULATED_WEBHOOK_LOG } from '../../machinery/meta/simulation.ts';

const PREFIX = `${SIMULATED_WEBHOOK_LOG}: `;

/** Reads the server's log, and names the flag that helps when a simulated webhook first rejects a request. */
export function webhookHint(say: (line: string) => void): (lines: string) => void {
  let isSaid = false;
  return (lines) => {
    const line = isSaid ? undefined : lines.split('\n').find((one) => one.startsWith(PREFIX));
    if (line === undefined) return;
    isSaid = true;
    const [name] = line.slice(PREFIX.length).split(' ');
    say(`Webhook ${name} rejects requests because its pods are simulated. To skip it, add --skip-simulated-webhooks.`);
  };
}
