import * as v from 'valibot';

export const networkFields = {
  serviceClusterIPRange: v.optional(v.string(), '10.0.0.0/24'),
  advertiseAddress: v.optional(v.string(), '127.0.0.1'),
};
