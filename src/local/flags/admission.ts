import { choiceFault, order, type PluginChoice, pluginNames } from '../../apiserver/config/admission/order.ts';
import { RELEASES, type Release } from '../../machinery/api/releases.ts';
import { withSuggestion } from '../suggest.ts';
import { UsageError } from '../usage.ts';
import { type FlagGroup, flagGroup, setting, toggle, type Values } from './group.ts';
import { admissionOf } from './readers/admission.ts';
import { file, integer, list, oneOf, strings } from './values.ts';

const PLUGINS = order.map(({ name }) => name);

/** What `--admission-control` may turn off. The others have no effect, and naming them would prevent an upgrade. */
const IN_EVERY_RELEASE = PLUGINS.filter((name) => RELEASES.every((release) => pluginNames(release).includes(name)));

/** For plugins of other releases. {@link pluginChoiceOf} rejects the names that none has. */
function releaseError(names: string[], release: Release): string | false {
  const missing = PLUGINS.find((name) => names.includes(name) && !pluginNames(release).includes(name));
  return missing !== undefined && `unknown admission plugin: ${missing}`;
}

const flags = {
  'enable-admission-plugins': { type: strings, help: 'plugins to run in addition to the default ones', releaseError },
  'disable-admission-plugins': { type: strings, help: 'plugins not to run', releaseError },
  'admission-control': {
    type: list({ ...oneOf(...PLUGINS), placeholder: 'NAME' }),
    help: 'deprecated: the only plugins to run',
    releaseError,
  },
  'admission-control-config-file': { type: file, help: 'AdmissionConfiguration with the settings of plugins' },
};

export function pluginChoiceOf(values: Values<typeof flags>): PluginChoice {
  const {
    'enable-admission-plugins': enable = [],
    'disable-admission-plugins': disable = [],
    'admission-control': only,
  } = values;
  if (only && enable.length + disable.length > 0)
    throw new UsageError(
      '--admission-control cannot be combined with --enable-admission-plugins or --disable-admission-plugins.',
    );
  const choice = only
    ? { enable: only, disable: IN_EVERY_RELEASE.filter((name) => !only.includes(name)) }
    : { enable, disable };
  const errors = RELEASES.map((release) => choiceFault(choice, release));
  if (errors.includes(undefined)) return choice;
  const unknown = [...enable, ...disable].find((name) => !PLUGINS.some((known) => known === name));
  throw new UsageError(withSuggestion(errors[0]!, unknown ?? '', PLUGINS));
}

export const pluginFlags = flagGroup(flags, (values) => {
  const admissionPlugins = pluginChoiceOf(values);
  return { admissionPlugins, admission: admissionOf(values['admission-control-config-file'], admissionPlugins.enable) };
});

const toleration = (taint: string, field: string): FlagGroup =>
  setting(`default-${taint}-toleration-seconds`, field, {
    type: integer(),
    default: '300',
    help: `how long a pod without its own toleration tolerates the ${taint} taint`,
  });

export const admissionFlags: readonly FlagGroup[] = [
  pluginFlags,
  toggle('allow-privileged', 'allowPrivileged', 'allow privileged and host process containers'),
  toleration('not-ready', 'notReadyTolerationSeconds'),
  toleration('unreachable', 'unreachableTolerationSeconds'),
];
