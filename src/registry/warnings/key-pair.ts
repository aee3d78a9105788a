// Released at this path.
export { keyPairFault } from '../../certificates/key-pair.ts';
