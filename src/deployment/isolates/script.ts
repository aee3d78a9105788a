/** The bundle of `main.ts` as text. Only the entry points that can start isolates carry it, and set it here. */
export const clusterScript: { text: string | undefined } = { text: undefined };
