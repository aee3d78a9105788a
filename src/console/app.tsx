/** The frame of every page, and the choice of page. */

import type { VNode } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { Access } from './access.ts';
import { ClientPage } from './client-page.tsx';
import { ClusterPage } from './cluster-page.tsx';
import { ClusterList } from './clusters/list.tsx';
import { DialogHost, dialog } from './components/dialog.tsx';
import { Icon } from './components/icon.tsx';
import { Boundary, Loading, Notice, OutageBanner } from './components/states.tsx';
import { notify, Toast } from './components/toast.tsx';
import { isDark, toggleTheme } from './environment.ts';
import { href, replaceRoute, route } from './route.ts';
import { isAsking, isSafeOrigin, session } from './session.ts';
import { LinkSignIn, SignIn } from './sign-in.tsx';

export function App(): VNode {
  const current = session.value;
  const access = useMemo(() => current && new Access(current), [current?.token]);
  const main = useRef<HTMLElement>(null);
  const { segments } = route.value;
  const page = href(segments);
  useEffect(() => {
    dialog.value = undefined;
    document.title = [...segments.slice(2).slice(-1), ...segments.slice(1, 2), 'Gunwale'].join(' · ');
    // A link that was followed may be gone, and the focus with it.
    if (document.activeElement === document.body && history.length > 1) main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page, access]);
  return (
    <>
      <header class="top">
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <a class="brand" href="#/">
          <Icon name="logo" /> Gunwale
        </a>
        {access && (
          <span class="user" title={`Signed in to cluster ${access.session.cluster}`}>
            {access.session.user}
          </span>
        )}
        <button
          type="button"
          class="quiet"
          aria-label={`Use ${isDark.value ? 'light' : 'dark'} theme`}
          onClick={toggleTheme}
        >
          <Icon name={isDark.value ? 'sun' : 'moon'} />
        </button>
        {access && (
          <button type="button" class="quiet" onClick={() => leave(access)}>
            Sign out
          </button>
        )}
      </header>
      <main ref={main} tabIndex={-1}>
        <OutageBanner />
        <Boundary page={location.hash}>
          <Page access={access} />
        </Boundary>
        <Toast />
        <DialogHost />
      </main>
      <footer>
        <a href="#/client">Install the client</a>
      </footer>
    </>
  );
}

async function leave(access: Access): Promise<void> {
  if (!(await access.signOut())) notify('The server did not confirm the sign-out. The session expires by itself.');
}

function Page({ access }: { access: Access | undefined }): VNode {
  const [section, name, ...rest] = route.value.segments;
  if (!isSafeOrigin)
    return (
      <Notice title="Open the console over HTTPS" level={1} command="gunwale console">
        At this address, pages of your workloads could read your credential. This command prints the right one.
      </Notice>
    );
  if (section === 'client') return <ClientPage />;
  if (section === 'sign-in') return <LinkSignIn key={location.hash} />;
  if (access === undefined) return isAsking.value ? <Loading /> : <SignIn />;
  const { system, session: own } = access;
  if (section !== undefined && section !== 'clusters')
    return (
      <Notice title="There is no such page" level={1}>
        Check the link, or go to <a href="#/">the start page</a>.
      </Notice>
    );
  if (name === undefined)
    return system ? <ClusterList access={access} /> : <Redirect to={href(['clusters', own.cluster])} />;
  if (system === undefined && name !== own.cluster) return <SignIn signedInTo={own.cluster} />;
  return <ClusterPage key={name} access={access} name={name} path={rest} />;
}

function Redirect({ to }: { to: string }): VNode {
  useEffect(() => replaceRoute(to), [to]);
  return <Loading />;
}
