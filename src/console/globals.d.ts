declare module '*.css';

// Named by modules that the console shares with the Worker. The Worker's global types conflict with the DOM's.
type DurableObjectNamespace = import('@cloudflare/workers-types/index.ts').DurableObjectNamespace;
type DurableObjectStub = import('@cloudflare/workers-types/index.ts').DurableObjectStub;
type DurableObjectJurisdiction = import('@cloudflare/workers-types/index.ts').DurableObjectJurisdiction;
