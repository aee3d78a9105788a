import type { KeyObject } from 'node:crypto';

export function publicKeyOf(key: KeyObject): Buffer;
export function signatureOf(key: KeyObject, data: Buffer, saltLength?: number): Buffer;
export function fixedKey(seed: number): KeyObject;
export function stubRequest(key: KeyObject): Buffer;
export function certificate(key: KeyObject, from: number, to: number): string;
export function pem(type: string, bytes: Buffer): string;
