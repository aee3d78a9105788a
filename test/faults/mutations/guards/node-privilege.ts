import type { Guard } from '../guards.ts';

const PRIVILEGE = 'test/unit/management/nodes/privilege.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'admission decides who may ask for nodes',
    file: 'src/management/lifecycle/guards/admission.ts',
    find: '    await admitNodes(attributes);\n',
    replace: '',
    test: `${PRIVILEGE} > no kind of write gets nodes on the server's machine without escalate`,
  },
  {
    guard: 'raising the number of nodes takes escalate',
    file: 'src/management/nodes/privilege.ts',
    find: 'spec.nodes! > (old?.spec.nodes ?? 0)',
    replace: '!old?.spec.nodes',
    test: `${PRIVILEGE} > more nodes, other settings and a resumption take escalate, and other changes do not`,
  },
  {
    guard: 'resuming a cluster with nodes takes escalate',
    file: 'src/management/nodes/privilege.ts',
    find: 'old?.spec.suspended && !spec.suspended',
    replace: 'false',
    test: `${PRIVILEGE} > more nodes, other settings and a resumption take escalate, and other changes do not`,
  },
  {
    guard: 'the settings of a cluster with nodes take escalate',
    file: 'src/management/nodes/privilege.ts',
    find: 'differs(spec.settings, old?.spec.settings)',
    replace: 'false',
    test: `${PRIVILEGE} > more nodes, other settings and a resumption take escalate, and other changes do not`,
  },
  {
    guard: 'another host must cover the cluster',
    file: 'src/management/nodes/privilege.ts',
    find: 'hasOther && old',
    replace: 'old',
    test: `${PRIVILEGE} > no kind of write gets nodes on the server's machine without escalate`,
  },
  {
    guard: 'another host allows nothing once the server runs the nodes',
    file: 'src/management/nodes/privilege.ts',
    find: ' && old?.status?.nodeHost?.name !== LOCAL_HOST',
    replace: '',
    test: `${PRIVILEGE} > another host's credential allows nothing for a cluster that the server runs`,
  },
  {
    guard: 'a request without escalate marks the cluster',
    file: 'src/management/nodes/privilege.ts',
    find: 'return ctx.user.name;',
    replace: 'return undefined;',
    test: `${PRIVILEGE} > nodes that were allowed for another host never fall back to the server`,
  },
  {
    guard: 'a client cannot remove the mark',
    file: 'src/management/nodes/privilege.ts',
    find: "sent !== '') return earlier;",
    replace: "sent !== '') return sent;",
    test: `${PRIVILEGE} > nodes that were allowed for another host never fall back to the server`,
  },
  {
    guard: 'withdrawing the mark takes escalate',
    file: 'src/management/nodes/privilege.ts',
    find: 'if (await mayEscalate(ctx, name))',
    replace: "if (sent === '' || (await mayEscalate(ctx, name)))",
    test: `${PRIVILEGE} > nodes that were allowed for another host never fall back to the server`,
  },
  {
    guard: 'a transfer to the operator marks the cluster',
    file: 'src/management/nodes/privilege.ts',
    find: 'return annotatedOwner(old);',
    replace: 'return undefined;',
    test: `${PRIVILEGE} > an owner's nodes stay off the server's machine, also after a transfer to the operator`,
  },
  {
    guard: "the server's machine runs no marked cluster",
    file: 'src/management/nodes/placement.ts',
    find: 'nodesAskedBy(cluster) === undefined',
    replace: 'true',
    test: `${PRIVILEGE} > nodes that were allowed for another host never fall back to the server`,
  },
  {
    guard: 'a clone inherits nodes only from the same owner',
    file: 'src/management/lifecycle/clone/source.ts',
    find: 'isOwn && ',
    replace: '',
    test: `${PRIVILEGE} > a clone of another owner's cluster gets nodes only if it asks`,
  },
  {
    guard: 'a clone inherits no nodes from a marked cluster',
    file: 'src/management/lifecycle/clone/source.ts',
    find: 'nodesAskedBy(source) === undefined',
    replace: 'true',
    test: `${PRIVILEGE} > nodes that were allowed for another host never fall back to the server`,
  },
];
