/** What is shown in place of data: each state says what to do next. */
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useErrorBoundary } from 'preact/hooks';
import type { ApiError } from '../api/client.ts';
import { outages, type State } from '../api/subscription.ts';
import { reconnect } from '../environment.ts';
import { Command } from './command.tsx';

interface NoticeProps {
  title: string;
  level?: 1 | 2;
  /** The server's message. */
  detail?: string | undefined;
  command?: string | undefined;
  onRetry?: () => void;
  children: ComponentChildren;
}

export function Notice({ title, level = 2, detail, command, onRetry, children }: NoticeProps): VNode {
  const Heading = level === 1 ? 'h1' : 'h2';
  return (
    <div class="notice" role="status">
      <Heading>{title}</Heading>
      <p>{children}</p>
      {detail && <p class="detail">{detail}</p>}
      {command && <Command text={command} />}
      {onRetry && (
        <button type="button" onClick={() => onRetry()}>
          Try again
        </button>
      )}
    </div>
  );
}

export function Loading({ label = 'Loading' }: { label?: string }): VNode {
  return (
    <div class="loading" role="status">
      <span class="spinner" />
      <span>{label}…</span>
      <span class="slow">This is taking long. If it goes on, check the server with gunwale doctor.</span>
    </div>
  );
}

/** `forbidden`: what else the user can try. */
export function Failure({ error, forbidden }: { error: ApiError; forbidden?: string | undefined }): VNode {
  const notice = (title: string, advice: string): VNode => (
    <Notice title={title} detail={error.message} onRetry={reconnect}>
      {advice}
    </Notice>
  );
  if (error.status === 403)
    return notice(
      'You do not have access to this',
      forbidden ?? "Ask the cluster's administrator for the permission below.",
    );
  if (error.status === 404) return notice('Not found', 'It may have expired or been deleted. Check the link.');
  if (error.status === 0)
    return notice(
      'Disconnected',
      'Check that you are online and that the server is running. The console keeps trying.',
    );
  if (error.isTransient)
    return notice('The server cannot respond now', 'The console keeps trying. If this goes on, run gunwale doctor.');
  return notice('The request was rejected', 'The server gave this reason.');
}

interface LoadedProps<T> {
  state: State<T>;
  forbidden?: string | undefined;
  children: (value: T) => VNode;
}

export function Loaded<T>({ state: { value, error }, forbidden, children }: LoadedProps<T>): VNode {
  if (value !== undefined) return children(value);
  return error === undefined ? <Loading /> : <Failure error={error} forbidden={forbidden} />;
}

export function OutageBanner(): VNode | null {
  const [error] = outages.value;
  if (error === undefined) return null;
  return (
    <div class="banner warn outage" role="alert">
      <span>
        <strong>Disconnected.</strong> This page shows what it last received, and keeps trying.{' '}
        {error.status === 0 ? 'Check that you are online and that the server is running.' : error.message}
      </span>
      <button type="button" class="small" onClick={reconnect}>
        Try now
      </button>
    </div>
  );
}

/** An aggregated API can return objects of any shape. They must not take down the other pages. */
export function Boundary({ page, children }: { page: string; children: VNode }): VNode {
  const [error, reset] = useErrorBoundary() as [unknown, () => void];
  useEffect(() => void (error && reset()), [page]);
  if (!error) return children;
  return (
    <Notice title="This page cannot be shown" level={1} detail={String(error)} onRetry={reset}>
      The server sent something that the console does not understand. Use kubectl, or go to{' '}
      <a href="#/">the start page</a>.
    </Notice>
  );
}
