/**
 * Behaviour that a release changed without a feature gate. Each change has a name that code asks for as it does for a
 * feature gate, and that users cannot set.
 */
import { ACCESS_CHANGES } from './access.ts';
import { CERTIFICATES_CHANGES } from './certificates.ts';
import { CONTROLLERS_CHANGES } from './controllers.ts';
import { PODS_CHANGES } from './pods.ts';
import { RESOURCES_CHANGES } from './resources.ts';
import { SERVER_CHANGES } from './server.ts';

export const RELEASE_GATES = {
  ...ACCESS_CHANGES,
  ...CERTIFICATES_CHANGES,
  ...PODS_CHANGES,
  ...RESOURCES_CHANGES,
  ...SERVER_CHANGES,
  ...CONTROLLERS_CHANGES,
} as const;

export type ReleaseGate = keyof typeof RELEASE_GATES;
