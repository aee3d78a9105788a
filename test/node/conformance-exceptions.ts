export interface Exception {
  /** Part of the name of exactly one test. */
  test: string;
  cause: string;
  /** The server on whose nodes it passes. */
  passesOn?: 'containers';
}

/** The conformance tests that fail on test nodes, whatever the server. docs/compatibility.md names each. */
export const EXCEPTIONS: readonly Exception[] = [
  {
    test: 'ImageVolume should succeed with pod and pull policy of Always',
    cause: 'these nodes have no registry to pull from',
    passesOn: 'containers',
  },
  {
    test: 'read only busybox container should not write to root filesystem',
    cause: "it compares the wording of busybox's shell, and the stand-in image has bash",
  },
];
