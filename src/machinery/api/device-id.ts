/** How an allocation's result or a device's status names a device. */
export interface DeviceReference {
  driver?: unknown;
  pool?: unknown;
  device?: unknown;
}

/** Only the pool's name may have a slash, so no two devices get the same text. */
export const deviceId = ({ driver, pool, device }: DeviceReference): string => `${driver}/${pool}/${device}`;
