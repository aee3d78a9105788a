export interface Exception {
  /** Part of the name of exactly one test. */
  test: string;
  cause: string;
}

/** The conformance tests that no server passes on test nodes. docs/compatibility.md names each. */
export const EXCEPTIONS: readonly Exception[] = [
  {
    test: 'ImageVolume should succeed with pod and pull policy of Always',
    cause: 'the nodes have no registry to pull from, and containerd 1.6 has no image volumes',
  },
  {
    test: 'read only busybox container should not write to root filesystem',
    cause: "it compares the wording of busybox's shell, and the stand-in image has bash",
  },
];
