export const OVERVIEW_PATH = '/gunwale/overview';

const isMetricsPath = (path: string): boolean => path === '/metrics' || path === '/metrics/slis';

/** Paths that report on a cluster without a quorum. */
export const isMonitoringPath = (path: string): boolean => isMetricsPath(path) || path === OVERVIEW_PATH;
