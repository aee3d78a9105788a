export interface ProcessStats {
  cpuSeconds: number;
  residentBytes: number;
  virtualBytes: number;
  /** On Linux only. */
  openFiles?: number;
}
