import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import { deepCopy, type JsonObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { firstByKey } from '../../../util/lists.ts';
import type { StrategyHooks } from './hooks.ts';

const certificateRequest: StrategyHooks = {
  ownsOnCreate: ['spec'],
  prepareForCreate: (object, { user }) => {
    const spec = objectAt(object, 'spec');
    for (const part of ['username', 'uid', 'groups', 'extra']) delete spec[part];
    if (user.name !== '') spec.username = user.name;
    if (user.uid !== undefined && user.uid !== '') spec.uid = user.uid;
    if (user.groups.length > 0) spec.groups = [...user.groups];
    if (Object.keys(user.extra).length > 0) spec.extra = deepCopy(user.extra as unknown as JsonObject);
  },
};

const conditionTimes: StrategyHooks = {
  prepareForUpdate: (object, old, { now }) => {
    const before = firstByKey(objectsAt(objectAt(old, 'status'), 'conditions'), ({ type }) => type);
    for (const condition of objectsAt(objectAt(object, 'status'), 'conditions')) {
      const earlier = before.get(condition.type);
      if (!condition.lastUpdateTime) condition.lastUpdateTime = formatTime(now);
      if (condition.lastTransitionTime) continue;
      const same = earlier !== undefined && earlier.status === condition.status && earlier.lastTransitionTime;
      condition.lastTransitionTime = same ? earlier.lastTransitionTime : formatTime(now);
    }
  },
};

/** Whoever signs a request leaves its decisions as they are, whatever the client sends of them. */
const signing: StrategyHooks = {
  prepareForUpdate: (object, old, context) => {
    const status = objectAt(object, 'status');
    const before = objectsAt(objectAt(old, 'status'), 'conditions');
    for (const type of ['Approved', 'Denied']) {
      const decided = before.filter((c) => c.type === type).reverse();
      const now = objectsAt(status, 'conditions');
      if (now.filter((c) => c.type === type).length !== decided.length) continue;
      if (decided.length > 0) status.conditions = now.map((c) => (c.type === type ? deepCopy(decided.pop()!) : c));
    }
    conditionTimes.prepareForUpdate?.(object, old, context);
  },
};

export const certificateHooks: readonly (readonly [string, StrategyHooks])[] = [
  ['certificates.k8s.io/certificatesigningrequests', certificateRequest],
  ['certificates.k8s.io/certificatesigningrequests/approval', conditionTimes],
  ['certificates.k8s.io/certificatesigningrequests/status', signing],
];
