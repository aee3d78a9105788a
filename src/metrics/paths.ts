export const isMetricsPath = (path: string): boolean => path === '/metrics' || path === '/metrics/slis';
