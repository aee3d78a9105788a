import type { Location } from '../../../../src/protocol/groups/placement.ts';

type Geography = Record<'colo' | 'continent' | 'country' | 'latitude' | 'longitude', string>;

/** `request.cf` for a client in each region: https://developers.cloudflare.com/workers/runtime-apis/request/ */
export const GEOGRAPHY: Record<Location, Geography> = {
  wnam: { colo: 'SJC', continent: 'NA', country: 'US', latitude: '37.34', longitude: '-121.89' },
  enam: { colo: 'IAD', continent: 'NA', country: 'US', latitude: '39.04', longitude: '-77.49' },
  sam: { colo: 'GRU', continent: 'SA', country: 'BR', latitude: '-23.55', longitude: '-46.63' },
  weur: { colo: 'AMS', continent: 'EU', country: 'NL', latitude: '52.37', longitude: '4.90' },
  eeur: { colo: 'WAW', continent: 'EU', country: 'PL', latitude: '52.23', longitude: '21.01' },
  apac: { colo: 'SIN', continent: 'AS', country: 'SG', latitude: '1.29', longitude: '103.85' },
  'apac-ne': { colo: 'NRT', continent: 'AS', country: 'JP', latitude: '35.68', longitude: '139.69' },
  'apac-se': { colo: 'SIN', continent: 'AS', country: 'SG', latitude: '1.29', longitude: '103.85' },
  oc: { colo: 'SYD', continent: 'OC', country: 'AU', latitude: '-33.87', longitude: '151.21' },
  afr: { colo: 'JNB', continent: 'AF', country: 'ZA', latitude: '-26.20', longitude: '28.05' },
  me: { colo: 'DXB', continent: 'AS', country: 'AE', latitude: '25.20', longitude: '55.27' },
};

export const JURISDICTION_REGIONS: Record<string, Location[]> = { eu: ['weur', 'eeur'], fedramp: ['enam', 'wnam'] };
