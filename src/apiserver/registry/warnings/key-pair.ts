// Released at this path.
export { keyPairFault } from '../../../machinery/certificates/key-pair.ts';
