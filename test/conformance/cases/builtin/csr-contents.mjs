// What CertificateSigningRequests hold: requests and certificates that are cut off, of another kind, or followed by something.
import { certificate as issued, fixedKey } from '../../x509.mjs';

const path = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const merge = { 'content-type': 'application/merge-patch+json' };
const whole = 'MIHLMHQCAQAwEjEQMA4GA1UEAwwHc29tZW9uZTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABH+j1G7aGomVFKWbj6fxwe/WL0OBPjS5OKKYzq94rPpEBR5CKF9tZIaQUTEi5RribJ+DuotKnVH8cT0xnCUWtMWgADAKBggqhkjOPQQDAgNHADBEAiAWLREFjKpUtdtxWG62OsHNuYy5C3HAarUjdH4ydyMvzQIgNjjrNS1Pm52jjzzI6H6ENRJkAWlK811eK+uQNFjJzFc=';
const pem = (type, bytes) => Buffer.from(`-----BEGIN ${type}-----\n${Buffer.from(bytes).toString('base64')}\n-----END ${type}-----\n`).toString('base64');
const bytes = Buffer.from(whole, 'base64');
const csr = (name, request) => ({ apiVersion: 'certificates.k8s.io/v1', kind: 'CertificateSigningRequest', metadata: { name }, spec: { request, signerName: 'example.com/x', usages: ['client auth'] } });
const bad = (name, content) => ({ name, path, body: csr('bad-{u}', pem('CERTIFICATE REQUEST', content)) });
const certificate = (name, value) => ({ name, method: 'PATCH', path: `${path}/csr-{u}/status`, headers: merge, body: { status: { certificate: value } } });
const valid = (seed) => issued(fixedKey(seed), Date.UTC(2020, 0), Date.UTC(2040, 0));
const merged = (name, subresource, body) => ({ name, method: 'PATCH', path: `${path}/csr-{u}${subresource}`, headers: merge, body });
const swapped = { spec: { request: pem('CERTIFICATE REQUEST', [48, 0]), signerName: 'example.com/y' } };
export default {
  namespace: false,
  drop: ['extra'],
  steps: [
    { name: 'no request', path, body: csr('bad-{u}') },
    bad('a number', [2, 1, 0]),
    bad('one byte', [48]),
    bad('cut off', bytes.subarray(0, 50)),
    bad('something follows', [...bytes, 0]),
    bad('a number inside', [48, 3, 2, 1, 0]),
    bad('nothing inside', [48, 0]),
    { quiet: true, path, body: csr('csr-{u}', pem('CERTIFICATE REQUEST', bytes)) },
    certificate('certificate cut off', pem('CERTIFICATE', [48, 130, 1])),
    certificate('a key', pem('PRIVATE KEY', bytes)),
    bad('a wrong signature', bytes.with(-1, bytes.at(-1) ^ 1)),
    certificate('an empty block', pem('CERTIFICATE', [])),
    certificate('a block with headers', btoa(valid(1).replace('\n', '\na: b\n\n'))),
    certificate('an indented block', btoa(` ${valid(1)}`)),
    merged('an update keeps the spec and sets no certificate', '', { ...swapped, status: { certificate: btoa(valid(1)) } }),
    merged('so does an approval', '/approval', { ...swapped, status: { certificate: btoa(valid(1)) } }),
    merged('a status update keeps the spec', '/status', { ...swapped, status: { certificate: btoa(valid(1)) } }),
    certificate('a second certificate', btoa(valid(2))),
  ],
  cleanup: [{ method: 'DELETE', path: `${path}/csr-{u}` }],
};
