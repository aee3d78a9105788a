import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { CLUSTER_NAME } from '../apiserver/tenants/cluster-resource.ts';
import { type ApiError, asApiError, hasStatus, NAME_RULE } from './api/client.ts';
import { Command, commandLine, flag } from './components/command.tsx';
import { Field, Form } from './components/form.tsx';
import { Loading, Notice } from './components/states.tsx';
import { href, param, replaceRoute, route } from './route.ts';
import { ended, signInWithLink, signInWithToken } from './session.ts';

const OPERATOR_TOKEN = 'gunwale-operator-';

/** Exchanges the code of the link that was opened. */
export function LinkSignIn(): VNode {
  const [link] = useState(() => ({ cluster: param('cluster'), code: param('code'), page: param('page') }));
  const start = href(link.cluster === 'system' ? ['clusters'] : ['clusters', link.cluster]);
  const target = link.page.startsWith('/clusters') ? `#${link.page}` : start;
  const [error, setError] = useState<ApiError>();
  useEffect(() => {
    if (error !== undefined) return;
    if (!CLUSTER_NAME.test(link.cluster) || !/^[\w-]+$/.test(link.code)) return replaceRoute('#/');
    signInWithLink(link.cluster, link.code).then(
      () => replaceRoute(target),
      (thrown: unknown) => setError(asApiError(thrown)),
    );
  }, [link, error]);
  if (error === undefined) return <Loading label="Signing in" />;
  if (error.isTransient)
    return (
      <Notice title="The server did not respond" level={1} detail={error.message} onRetry={() => setError(undefined)}>
        Check that it is running and that you are online. The link may still work.
      </Notice>
    );
  const command = link.cluster === 'system' ? 'gunwale console' : `gunwale console --cluster ${link.cluster}`;
  return (
    <Notice title="This link no longer works" level={1} command={command}>
      {hasStatus(error, 404) ? 'Its cluster has been deleted.' : 'A link signs in once, and expires soon.'} Ask whoever
      sent it for a new one, run this command, or <a href={target}>continue without it</a>.
    </Notice>
  );
}

function reasonOf(error: unknown, cluster: string): Error {
  if (hasStatus(error, 401))
    return new Error(`Cluster ${cluster} does not accept this token. It may have expired, or be another cluster's.`);
  return hasStatus(error, 404) ? new Error(`There is no cluster named ${cluster}.`) : asApiError(error);
}

/** Shown in place of the page that the URL names, which appears after signing in. */
export function SignIn({ signedInTo }: { signedInTo?: string }): VNode {
  const wanted = route.value.segments[1];
  const [edited, setCluster] = useState<string>();
  const [token, setToken] = useState('');
  const secret = token.trim().replace(/^Bearer /i, '');
  // A link must not be able to steer a token of `system` to a tenant, so the cluster that it names is never preselected.
  const usual = wanted === undefined || ended.value?.cluster === 'system' ? 'system' : '';
  const cluster = secret.startsWith(OPERATOR_TOKEN) ? 'system' : (edited ?? usual);
  const submit = async (): Promise<void> => {
    if (!/^[\x21-\x7e]+$/.test(secret)) throw new Error('Paste only the token: it has no spaces or line breaks.');
    if (!CLUSTER_NAME.test(cluster)) throw new Error(NAME_RULE);
    await signInWithToken(cluster, secret).catch((error: unknown) => Promise.reject(reasonOf(error, cluster)));
    if (cluster !== 'system' && cluster !== wanted) replaceRoute(href(['clusters', cluster]));
  };
  return (
    <section class="card sign-in">
      <h1>Sign in</h1>
      {signedInTo !== undefined && (
        <p class="banner warn" role="alert">
          <span>
            You are signed in to <a href="#/">{signedInTo}</a> only. This link is for another cluster.
          </span>
        </p>
      )}
      {ended.value?.reason === 'expired' && (
        <p class="banner warn" role="alert">
          Your session has expired or was revoked. Sign in again to return to this page.
        </p>
      )}
      <p>Run this command. It opens a link that signs you in.</p>
      <Command text={commandLine('gunwale', 'console', ...flag('--page', wanted && location.hash.slice(1)))} />
      <h2 class="divider">or use a token</h2>
      <Form action="Sign in" onSubmit={submit}>
        <Field
          label="Token"
          value={token}
          onChange={setToken}
          type="password"
          required
          hint="The token of a kubeconfig or a service account, or an OIDC ID token."
        />
        <Field
          label="Cluster"
          value={cluster}
          onChange={(text) => setCluster(text.trim())}
          required
          hint={`The token is sent only to this cluster. Enter ${wanted && wanted !== 'system' ? `${wanted} if it issued the token` : 'the one that issued it'}, or system as an operator or owner.`}
        />
      </Form>
    </section>
  );
}
