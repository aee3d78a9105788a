/** Rules that an update need not follow, because of what the stored object has. */
import { currentFeatures, type Features } from '../../api/features.ts';

export type Exemption = 'emptyImageReference' | 'sysAdminWithoutEscalation';

export interface UpdateFeatures extends Features {
  readonly exemptions?: readonly Exemption[];
}

export function isExempt(exemption: Exemption): boolean {
  const features: UpdateFeatures | undefined = currentFeatures();
  return features?.exemptions?.includes(exemption) ?? false;
}
