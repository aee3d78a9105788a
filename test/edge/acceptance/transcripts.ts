// Plays transcripts against the rig that with-rig.ts started. usage: transcripts.ts [AREA|AREA/CASE]...

/** workerd rejects a method that it does not know before the Worker runs. */
const UNREACHABLE_STEP = 'rest/method-not-allowed · an unknown verb';

process.argv.push('--kubeconfig', process.env.ADMIN_KUBECONFIG!, '--known', UNREACHABLE_STEP);
await import('../../conformance/compare.ts');

export {};
