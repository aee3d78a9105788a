import * as v from 'valibot';
import { type Settings, settingsSchema } from '../config/admission/configuration.ts';
import type { Config } from '../config/index.ts';

const usual: Settings = v.parse(settingsSchema, {});

/** The settings of a cluster; those that nobody gave are upstream's. */
export const settingsOf = (config: Config | undefined): Settings => config?.admission ?? usual;
