/** How much of a node's memory its pods may have. */
import { totalmem } from 'node:os';

const MEBIBYTE = 1 << 20;
/** For the agent, containerd, the kubelet, kube-proxy, CoreDNS and kube-network-policies. About half is their heaps, and half their code. */
const PROGRAM_BYTES = 256 * MEBIBYTE;
/** For a pod's shim and its state in those programs, which count against no pod's limit. */
const POD_BYTES = 8 * MEBIBYTE;
/** A node takes one pod for this much of its memory, so that a small one does not reserve for pods that cannot fit. */
const BYTES_PER_POD = 48 * MEBIBYTE;
const MAX_PODS = 110;

interface MemorySettings {
  maxPods: number;
  kubeReserved: { memory: string };
  systemReserved: { memory: string };
}

/**
 * The kubelet's settings. It limits all pods together to what is not reserved, so the kernel ends a pod and never the
 * node. It sees all of the machine's memory, so it is told that what exceeds the container's limit is taken.
 */
export function memorySettings(limit: number = Infinity, machine: number = totalmem()): MemorySettings {
  const available = Math.min(limit, machine);
  const maxPods = Math.min(MAX_PODS, Math.floor(available / BYTES_PER_POD));
  return {
    maxPods,
    kubeReserved: { memory: String(PROGRAM_BYTES + maxPods * POD_BYTES) },
    systemReserved: { memory: String(machine - available) },
  };
}
