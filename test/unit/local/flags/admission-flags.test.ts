import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { pluginFlags } from '../../../../src/local/flags/admission.ts';
import { admissionOf } from '../../../../src/local/flags/readers/admission.ts';
import { parseOptions } from '../../../../src/local/options.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-admission-'));
mkdirSync(join(folder, 'more'));

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

const configuration = (plugins: string) =>
  file('admission.yaml', `apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\nplugins:\n${plugins}`);

function read(plugins: string, ...flags: string[]) {
  const options = parseOptions([`--admission-control-config-file=${configuration(plugins)}`, ...flags]);
  return admissionOf(pluginFlags.values(options)['admission-control-config-file'], options.admissionPlugins.enable);
}

const kubeconfig = `
clusters: [{name: c, cluster: {server: "https://images.example/policy"}}]
users:
- {name: u, user: {token: secret}}
- {name: "*.example.com", user: {username: a, password: b}}
contexts: [{name: here, context: {cluster: c, user: u}}]
current-context: here
`;

describe('--admission-control-config-file', () => {
  test('configures plugins in place and by files beside it', () => {
    file('more/kubeconfig.yaml', kubeconfig);
    file('more/images.json', '{"imagePolicy":{"kubeConfigFile":"kubeconfig.yaml","denyTTL":-1,"retryBackoff":50}}');
    file('selectors.yaml', 'podNodeSelectorPluginConfig: {clusterDefaultNodeSelector: "a=b"}');
    const given = read(`
- {name: ImagePolicyWebhook, path: more/images.json}
- {name: PodNodeSelector, path: selectors.yaml}
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    exemptions: {namespaces: [kube-system]}
- name: MutatingAdmissionWebhook
  configuration:
    {apiVersion: apiserver.config.k8s.io/v1, kind: WebhookAdmissionConfiguration, kubeConfigFile: more/kubeconfig.yaml}
- {name: SomethingElse, path: missing.yaml}
`);
    expect(given).toMatchObject({
      ImagePolicyWebhook: {
        connection: { server: 'https://images.example/policy', authorization: 'Bearer secret' },
        allowSeconds: 300,
        denySeconds: 0,
        retryMilliseconds: 50,
        defaultAllow: false,
      },
      PodNodeSelector: { clusterDefaultNodeSelector: 'a=b' },
      PodSecurity: { exemptions: { namespaces: ['kube-system'] } },
      MutatingAdmissionWebhook: {
        credentials: {
          '*': { authorization: 'Bearer secret' },
          '*.example.com': { authorization: `Basic ${btoa('a:b')}` },
        },
      },
    });
    expect(Object.keys(given)).not.toContain('SomethingElse');
  });

  test.each([
    [
      '- {name: PodSecurity, configuration: {apiVersion: v1, kind: Pod}}',
      /PodSecurity is wrong: v1 Pod is not pod-sec/,
    ],
    ['- {name: PodSecurity, path: missing.yaml}', /configuration of PodSecurity .* cannot be read/],
    ['- {name: ValidatingAdmissionPolicy, configuration: {staticManifestsDir: /a}}', /staticManifestsDir is not supp/],
    ['- {name: MutatingAdmissionWebhook, configuration: {staticManifestsDir: /a}}', /staticManifestsDir is not supp/],
    ['- {name: PodSecurity, colour: red}', /wrong: plugins\.0\.colour/],
    [
      '- {name: ImagePolicyWebhook, configuration: {imagePolicy: {kubeConfigFile: a, allowTTL: 9999}}}',
      /from 1 to 1800/,
    ],
    [
      '- {name: ResourceQuota, configuration: {apiVersion: apiserver.config.k8s.io/v1, kind: ResourceQuotaConfiguration, limitedResources: [{}]}}',
      /limitedResources\.0\.resource/,
    ],
  ])('fails the start for %s', (plugins, reason) => {
    expect(() => read(plugins)).toThrow(reason);
  });

  test('fails the start where a plugin that is turned on needs one', () => {
    expect(() => read('', '--enable-admission-plugins=ImagePolicyWebhook')).toThrow(/ImagePolicyWebhook needs/);
    expect(admissionOf(undefined, [])).toEqual({});
  });
});
