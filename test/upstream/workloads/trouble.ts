/** Trouble within one namespace. */
import type { Tree } from '../../e2e/api.ts';
import type { Random } from '../../faults/random.ts';
import type { Change } from './changes.ts';
import { pathOf, pathTo, succeeded } from './mirror.ts';
import { isActive, type Site } from './site.ts';
import { DELETION_COST, identityOf } from './state.ts';
import type { Rule, Target } from './webhook.ts';

export interface Trouble {
  begin: Change;
  end: Change;
}

/**
 * Acts on a pod that has its like in the other cluster. A ReplicaSet's pod gets a deletion cost of its own, so that
 * both clusters treat it alike in a scale-down. Mostly it goes first.
 */
function onPod(random: Random, title: string, act: (site: Site, pod: Tree) => unknown): Change {
  const [position, cost] = [random.below(60), String(random.below(2e6) - 1.5e6)];
  return {
    title: `${title} (number ${position}, modulo the running pods)`,
    async apply(site) {
      // A daemon pod's affinity names its node, where it may have a successor.
      const affinity = ({ spec }: Tree): string | undefined => JSON.stringify(spec.affinity);
      const peers = (pod: Tree): number => site.all('pod').filter((one) => affinity(one) === affinity(pod)).length;
      const key = (pod: Tree): string =>
        `${identityOf(pod)} ${pod.metadata.annotations?.[DELETION_COST]} ${peers(pod)}`;
      const pods = site.all('pod').filter((pod) => isActive(pod) && pod.status.phase === 'Running');
      const pod = pods.sort((a, b) => key(a).localeCompare(key(b)))[position % pods.length];
      if (pod === undefined) return;
      if (pod.metadata.ownerReferences?.[0].kind.startsWith('Replica'))
        await site.api.merge(pathTo('pod', pod), { metadata: { annotations: { [DELETION_COST]: cost } } });
      await act(site, pod);
    },
  };
}

export const deleteSomePod = (random: Random): Change =>
  onPod(random, 'delete a pod', (site, pod) => {
    site.deleted.add(pod.metadata.uid);
    return site.api.delete(pathTo('pod', pod));
  });

export const endPod = (random: Random, phase: 'Succeeded' | 'Failed'): Change =>
  onPod(random, `end a pod as ${phase}`, (site, pod) => site.exits.set(pod.metadata.uid, phase));

export const unreadyPod = (random: Random): Trouble => ({
  begin: onPod(random, 'make a pod unready', (site, pod) => site.unready.add(pod.metadata.uid)),
  end: { title: 'let unready pods recover', apply: (site) => site.unready.clear() },
});

export const slowTermination: Trouble = {
  begin: { title: 'keep deleted pods terminating', apply: (site) => (site.holdsTerminations = true) },
  end: { title: 'let terminating pods end', apply: (site) => (site.holdsTerminations = false) },
};

function ruling(title: string, rule: Rule): Trouble {
  const { target, code } = rule;
  return {
    begin: { title, target, apply: (site) => site.rules.add(rule) },
    end: { title: `no longer ${title}`, relieves: code !== undefined, apply: (site) => site.rules.delete(rule) },
  };
}

export function rejection(random: Random, target: Target, isSelective = false): Trouble {
  const [code, varies] = [random.pick([400, 403, 403, 500]), random.below(3) > 0];
  const title = `reject ${target} with ${code}${varies ? ' and varying messages' : ''}`;
  return ruling(title, { target, code, varies, isSelective });
}

export function protectedPod(random: Random): Trouble {
  const { begin, end } = rejection(random, 'delete-pods', true);
  const protect = onPod(random, `${begin.title} for one pod`, (site, pod) => {
    site.singledOut.add(pod.metadata.uid);
    begin.apply(site);
  });
  return { begin: { ...begin, ...protect }, end };
}

export function slowWrites(random: Random, target: Target): Trouble {
  const delayMs = 300 + random.below(1_500);
  return ruling(`delay ${target} by ${delayMs} ms`, { target, delayMs });
}

/** It counts terminating pods too, so its usage does not change with time. */
const allowing = (pods: number): Tree => ({ metadata: { name: 'quota' }, spec: { hard: { 'count/pods': `${pods}` } } });

export const quota = (pods: number): Trouble => ({
  begin: {
    title: `set a quota of ${pods} pods`,
    apply: ({ api, namespace }) => succeeded(api.post(pathOf('quota', namespace), allowing(pods))),
  },
  end: {
    title: 'remove the quota',
    relieves: true,
    apply: ({ api, namespace }) => succeeded(api.delete(`${pathOf('quota', namespace)}/quota`)),
  },
});

export const raiseQuota = (pods: number): Change => ({
  title: `raise the quota to ${pods} pods`,
  relieves: true,
  apply: ({ api, namespace }) => succeeded(api.merge(`${pathOf('quota', namespace)}/quota`, allowing(pods))),
});
