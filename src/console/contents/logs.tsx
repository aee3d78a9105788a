/** Follows the log of one container. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { ObjectMeta } from '../../machinery/api/object.ts';
import { type Api, pathOf, textOf } from '../api/client.ts';
import { collectionPath, core } from '../api/resources.ts';
import { type Source, sleep, useSource } from '../api/subscription.ts';
import { Command, commandLine, flag } from '../components/command.tsx';
import { Check } from '../components/form.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { reconnect } from '../environment.ts';
import { count } from '../format.ts';
import { param, setParams } from '../route.ts';

const TAIL_LINES = 1_000;
const REOPEN_MS = 2_000;
const MAX_CHARACTERS = 500_000;
// biome-ignore lint/suspicious/noControlCharactersInRegex: terminal escape sequences are what it removes
const ESCAPES = /\u001b\[[\d;?]*[A-Za-z]/g;

type Containers = { name: string }[];
type Statuses = { name: string; containerID?: string; state?: { waiting?: object; running?: object } }[];

export interface Pod {
  metadata: ObjectMeta;
  spec: { nodeName?: string; containers: Containers; initContainers?: Containers; ephemeralContainers?: Containers };
  status?: Partial<Record<'containerStatuses' | 'initContainerStatuses' | 'ephemeralContainerStatuses', Statuses>>;
}

interface Log {
  text: string;
  ended: boolean;
}

/** The stream of a `running` container ends only with its credential or connection, and is then opened again. */
function followLog(api: Api, { metadata }: Pod, container: string, previous: boolean, running: boolean): Source<Log> {
  const read: Source<Log> = async (emit, signal) => {
    const path = collectionPath(core('pods'), metadata.namespace) + pathOf(metadata.name!, 'log');
    const query = { container, previous, follow: !previous, tailLines: TAIL_LINES };
    const response = await api.send(path, { query, accept: '*/*', signal });
    let text = '';
    emit({ text, ended: false });
    for await (const piece of textOf(response)) {
      text = (text + piece).slice(-MAX_CHARACTERS);
      emit({ text, ended: false });
    }
    emit({ text, ended: previous || !running });
  };
  return async (emit, signal) => {
    for (await read(emit, signal); running && !previous; await read(emit, signal)) await sleep(REOPEN_MS, signal);
  };
}

/** Stays at the end unless the reader has scrolled up. */
function Output({ text, ended }: Log): VNode {
  const element = useRef<HTMLElement>(null);
  const pinned = useRef(true);
  useLayoutEffect(() => {
    if (pinned.current) element.current!.scrollTop = element.current!.scrollHeight;
  });
  const scrolled = (): void => {
    const { scrollTop, scrollHeight, clientHeight } = element.current!;
    pinned.current = scrollHeight - scrollTop - clientHeight < 24;
  };
  return (
    <div class="code">
      <div class="code-bar">
        <span class="muted" role="status">
          {ended ? 'The log has ended' : `Following, from the last ${count(TAIL_LINES)} lines`}
        </span>
        {ended && (
          <button type="button" class="small" onClick={reconnect}>
            Load again
          </button>
        )}
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, also by keyboard */}
      <section ref={element} class="scroll log" tabIndex={0} aria-label="Log" onScroll={scrolled}>
        <pre>{text.replace(ESCAPES, '') || 'The container has written nothing.'}</pre>
      </section>
    </div>
  );
}

function ContainerLog({
  api,
  pod,
  container,
  previous,
}: {
  api: Api;
  pod: Pod;
  container: string;
  previous: boolean;
}): VNode {
  const { containerStatuses = [], initContainerStatuses = [], ephemeralContainerStatuses = [] } = pod.status ?? {};
  const status = [...containerStatuses, ...initContainerStatuses, ...ephemeralContainerStatuses].find(
    ({ name }) => name === container,
  );
  // A container that starts or restarts has a new log.
  const running = status?.state?.running !== undefined;
  const run = [status?.containerID, status?.state?.waiting === undefined, running];
  const state = useSource(() => followLog(api, pod, container, previous, running), [api, container, previous, ...run]);
  if (state.error?.status === 400)
    return (
      <Notice title="There is no log to show" detail={state.error.message} onRetry={reconnect}>
        If the container has yet to start, its log will appear here. The pod's events may say more.
      </Notice>
    );
  return <Loaded state={state}>{(log) => <Output {...log} />}</Loaded>;
}

export function Logs({ api, pod }: { api: Api; pod: Pod }): VNode {
  const { metadata, spec } = pod;
  if (!spec.nodeName)
    return (
      <Notice title="This pod has no node yet">
        Its log appears here once it runs. Its events may say why it is waiting.
      </Notice>
    );
  const names = [spec.containers, spec.initContainers ?? [], spec.ephemeralContainers ?? []]
    .flat()
    .map(({ name }) => name);
  const wanted = [param('container'), metadata.annotations?.['kubectl.kubernetes.io/default-container'] ?? ''];
  const container = wanted.find((name) => names.includes(name)) ?? names[0]!;
  const previous = param('previous') !== '';
  const flags = [...flag('-n', metadata.namespace), '-c', container, previous ? '--previous' : '-f'];
  return (
    <>
      <div class="toolbar">
        <select
          aria-label="Container"
          value={container}
          onChange={(event) => setParams({ container: event.currentTarget.value })}
        >
          {names.map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
        <Check label="Previous run" checked={previous} onChange={(checked) => setParams({ previous: checked })} />
        <Command text={commandLine('kubectl', 'logs', metadata.name, ...flags)} />
      </div>
      <ContainerLog api={api} pod={pod} container={container} previous={previous} />
    </>
  );
}
