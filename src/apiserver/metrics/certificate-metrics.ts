import { at, int, present, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { lifetimeOf } from '../../machinery/certificates/deadlines.ts';
import { Series } from './prometheus.ts';

/** Signers backdate certificates, and may round their lifetime. */
const toleranceOf = (wantedMs: number): number => 5 * 60_000 + wantedMs / 20;

/** Whether signers honour `spec.expirationSeconds`, under upstream's names and labels. */
export class CertificateMetrics {
  readonly #requested = new Series(
    'counter',
    'apiserver_certificates_registry_csr_requested_duration_total',
    'Issued certificates whose request named a duration.',
    ['signerName'],
  );
  readonly #honored = new Series(
    'counter',
    'apiserver_certificates_registry_csr_honored_duration_total',
    'Issued certificates that have the requested duration.',
    ['signerName'],
  );

  /** Counts a stored update of a CertificateSigningRequest, if it added the certificate. */
  updated(request: KubeObject, old: KubeObject): void {
    const seconds = at(old, 'spec', 'expirationSeconds');
    const certificate = text(at(request, 'status', 'certificate'));
    if (!present(seconds) || certificate === '' || text(at(old, 'status', 'certificate')) !== '') return;
    const signer = text(at(old, 'spec', 'signerName'));
    const labels = [signer.startsWith('kubernetes.io/') ? signer : 'other'];
    this.#requested.add(labels);
    const wantedMs = int(seconds) * 1000;
    if (Math.abs(lifetimeOf(certificate) - wantedMs) < toleranceOf(wantedMs)) this.#honored.add(labels);
  }

  families(): Series[] {
    return [this.#honored, this.#requested];
  }
}
