import { expect, test } from 'vitest';
import { structure, structureDiff } from '../../../../src/machinery/meta/structures.ts';
import { unifiedDiff } from '../../../../src/machinery/meta/unified-diff.ts';

test('a structure has all fields of the internal type, by their names in Go', () => {
  const strategy = { type: 'RollingUpdate', rollingUpdate: { maxSurge: '25%' } };
  expect(JSON.stringify(structure('DeploymentStrategy', strategy))).toBe(
    '{"Type":"RollingUpdate","RollingUpdate":{"MaxUnavailable":0,"MaxSurge":"25%"}}',
  );
  expect(JSON.stringify(structure('SELinuxOptions', { level: 's0' }))).toBe(
    '{"User":"","Role":"","Type":"","Level":"s0"}',
  );
});

test('what a pod shares with its node stands in the security context of its internal type', () => {
  const spec = structure('PodSpec', { hostNetwork: true, securityContext: { runAsUser: 5 } }) as Record<string, object>;
  expect(spec.SecurityContext).toMatchObject({ HostNetwork: true, HostPID: false, HostUsers: null, RunAsUser: 5 });
});

test('a difference is shown with three lines around it', () => {
  const lines = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j', 'k', 'l', 'm'];
  const changed = lines.map((line) => (line === 'b' || line === 'l' ? line.toUpperCase() : line));
  expect(unifiedDiff(lines.join('\n'), changed.join('\n'))).toBe(
    '@@ -1,5 +1,5 @@\n a\n-b\n+B\n c\n d\n e\n@@ -9,5 +9,5 @@\n i\n j\n k\n-l\n+L\n m\n',
  );
  expect(unifiedDiff('a\nb', 'a\nb')).toBe('');
  expect(unifiedDiff('a', 'a\nb')).toBe('@@ -1 +1,2 @@\n a\n+b\n');
});

test('structures differ line by line', () => {
  expect(structureDiff('SELinuxOptions', { user: 'a' }, { user: 'b' })).toBe(
    '@@ -1,5 +1,5 @@\n {\n- "User": "a",\n+ "User": "b",\n  "Role": "",\n  "Type": "",\n  "Level": ""\n',
  );
});
