/** One run for one HorizontalPodAutoscaler. */
import { createHash } from 'node:crypto';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { ANY_AUTOSCALER, AUTOSCALER_ACCOUNT } from '../../../apiserver/resources/workload-triggers/autoscaling.ts';
import { convertTo } from '../../../machinery/api/conversion.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { condition, objects, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { ApiError, conflictError, isLostRace } from '../../runtime/api-error.ts';
import { type ControllerClient, fieldIs } from '../../runtime/client.ts';
import { type EventText, inform, warn } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { tryWrite } from '../../runtime/write.ts';
import { normalize } from './behavior.ts';
import { advanced, type History, missedPolls, started } from './history.ts';
import { ambiguityOf, autoscalers, wakeRivals } from './overlap.ts';
import { defersStatus, untilNextPoll } from './polling.ts';
import { recommend } from './recommend.ts';
import { Report } from './report.ts';
import { mappingOf, readScale, type Scale, writeScale } from './scale.ts';
import { conditionOf, type Spec } from './types.ts';

const component = AUTOSCALER_ACCOUNT;

export const noteKey = (subject: string): string => `autoscaler ${subject}`;

export interface Note {
  uid: string | undefined;
  history?: History;
  /** When it last changed the target. */
  scaledAt?: number;
  /** `status.lastScaleTime` as it was last read. A value that is neither this nor `scaledAt` is another controller's. */
  lastScaleTime?: string;
  /** A digest of the warnings of the last run. Each event is billed, so a poll does not repeat them. */
  warned?: string;
}

interface Decision {
  replicas: number;
  reason: string;
}

export class AutoscalerRun {
  readonly #cluster: ControllerClient;
  readonly #autoscaler: KubeObject;
  readonly #spec: Spec;
  readonly #report: Report;
  readonly #scalesToZero: boolean;
  #note: Note;
  #runsAgain = false;
  #rivals: string[] = [];

  constructor(cluster: ControllerClient, stored: KubeObject, note: Note) {
    [this.#cluster, this.#autoscaler, this.#note] = [cluster, convertTo(stored, 'autoscaling/v2'), note];
    this.#spec = this.#autoscaler.spec as unknown as Spec;
    this.#report = new Report(this.#autoscaler, formatTime(cluster.connection.now()));
    this.#scalesToZero = isEnabled(cluster.connection.config, 'HPAScaleToZero');
  }

  async run(): Promise<Outcome> {
    const scale = await this.#readScale();
    if (scale !== undefined) {
      const { status } = this.#report;
      this.#resume(scale.replicas);
      status.currentReplicas = scale.replicas;
      status.currentMetrics = null;
      if (isEnabled(this.#cluster.connection.config, 'HPAGeneration'))
        status.observedGeneration = this.#autoscaler.metadata.generation ?? 0;
      else delete status.observedGeneration;
      const decision = await this.#decide(scale);
      if (decision?.replicas === scale.replicas) status.desiredReplicas = scale.replicas;
      else if (decision !== undefined) await this.#rescale(scale, decision);
    }
    await this.#finish();
    return againIn(this.#runsAgain ? untilNextPoll(this.#cluster.now) : Infinity);
  }

  async #readScale(): Promise<Scale | undefined> {
    const [cluster, target] = [this.#cluster, this.#spec.scaleTargetRef];
    try {
      const mapping = await mappingOf(cluster, target);
      this.#runsAgain = mapping.isRemote === true;
      const scale = await readScale(cluster, mapping, this.#autoscaler.metadata.namespace!, target.name);
      this.#able(true, 'SucceededGetScale', "able to get the target's current scale");
      return scale;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.kind !== 'gone') cluster.fail();
      this.#report.warn('FailedGetScale', error.message);
      this.#able(false, 'FailedGetScale', `unable to get the target's current scale: ${error.message}`);
      return undefined;
    }
  }

  #able(holds: boolean, reason: string, what: string): void {
    this.#report.set(conditionOf('AbleToScale', holds, reason, `the HPA controller was ${what}`));
  }

  /** Starts the history anew if it is missing, or has a gap. */
  #resume(current: number): void {
    const [{ now }, note, { status }] = [this.#cluster, this.#note, this.#report];
    const [shown, own] = [text(status.lastScaleTime), note.scaledAt && formatTime(new Date(note.scaledAt))];
    const isForeign = shown !== own && shown !== note.lastScaleTime;
    if (isForeign) delete note.scaledAt;
    else if (own) status.lastScaleTime = own;
    note.lastScaleTime = shown;
    if (note.history === undefined || isForeign || missedPolls(note.history, now))
      note.history = started(current, now, note.history?.changes);
  }

  /** Undefined if the metrics allow no decision. */
  async #decide(scale: Scale): Promise<Decision | undefined> {
    const [spec, report, current] = [this.#spec, this.#report, scale.replicas];
    const fixed = this.#decideWithoutMetrics(current);
    const { best, polls, rivals } = fixed
      ? { best: undefined, polls: 'never', rivals: [] }
      : await recommend(this.#cluster, this.#autoscaler, spec, scale, report);
    const { now } = this.#cluster;
    const history = advanced(this.#note.history!, spec, best?.replicas, polls !== 'never', now);
    this.#note.history = history;
    this.#runsAgain ||= polls === 'always' || history.polled !== undefined;
    this.#rivals = rivals ?? [];
    if (best === undefined) return fixed;
    const { replicas, conditions } = normalize(spec, current, best.replicas, history, now);
    report.set(...conditions);
    if (best.replicas > current) return { replicas, reason: `${best.name} above target` };
    if (best.replicas < current) return { replicas, reason: 'All metrics below target' };
    return { replicas, reason: current === 0 ? 'Current number of replicas below Spec.MinReplicas' : '' };
  }

  #decideWithoutMetrics(current: number): Decision | undefined {
    const { minReplicas = 1, maxReplicas } = this.#spec;
    if (current > maxReplicas)
      return { replicas: maxReplicas, reason: 'Current number of replicas above Spec.MaxReplicas' };
    if (current > 0 && current < minReplicas)
      return { replicas: minReplicas, reason: 'Current number of replicas below Spec.MinReplicas' };
    const isOwnZero =
      this.#scalesToZero && condition(this.#report.status.conditions, 'ScaledToZero')?.status === 'True';
    if (current > 0 || isOwnZero) return undefined;
    const message = 'scaling is disabled since the replica count of the target is zero';
    this.#report.set(conditionOf('ScalingActive', false, 'ScalingDisabled', message));
    if (!this.#scalesToZero) this.#report.remove('ScaledToZero');
    return { replicas: 0, reason: '' };
  }

  /** The autoscaler as it is now. Throws a conflict unless it still asks for the same. */
  async #confirm(): Promise<KubeObject> {
    const { namespace = '', name = '', uid } = this.#autoscaler.metadata;
    const stored = await this.#cluster.get(autoscalers, namespace, name);
    const fresh = stored && convertTo(stored, 'autoscaling/v2');
    if (fresh?.metadata.uid === uid && deepEqual(fresh?.spec, this.#autoscaler.spec)) return fresh!;
    throw conflictError('the autoscaler has changed');
  }

  async #rescale(scale: Scale, { replicas, reason }: Decision): Promise<void> {
    const [cluster, report, history] = [this.#cluster, this.#report, this.#note.history!];
    await this.#confirm();
    // Recorded first, so that a change whose response is lost still counts against the policies.
    const changes: History['changes'] = [...history.changes, [replicas - scale.replicas, cluster.now]];
    const note = { ...this.#note, history: { ...history, changes }, scaledAt: cluster.now };
    await cluster.notes.set(noteKey(inNamespace(this.#autoscaler)), note);
    try {
      // Admission may have put the old number back.
      if ((await writeScale(cluster, scale, replicas)) === scale.replicas) cluster.fail();
      else [this.#note, this.#runsAgain] = [note, true];
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.isTimeout) this.#note = note;
      cluster.fail();
      if (isLostRace(error)) return;
      report.warn('FailedRescale', `New size: ${replicas}; reason: ${reason}; error: ${error.message}`);
      return this.#able(false, 'FailedUpdateScale', `unable to update the target scale: ${error.message}`);
    }
    this.#able(true, 'SucceededRescale', `able to update the target scale to ${replicas}`);
    report.status.desiredReplicas = replicas;
    if (this.#note !== note) return;
    report.status.lastScaleTime = formatTime(new Date(note.scaledAt));
    const message = `the HPA controller ${replicas === 0 ? 'scaled' : 'did not scale'} the workload to zero`;
    report.set(
      conditionOf('ScaledToZero', replicas === 0, replicas === 0 ? 'ScaledToZero' : 'NotScaledToZero', message),
    );
    if (!this.#scalesToZero) report.remove('ScaledToZero');
    const event = { component, reason: 'SuccessfulRescale', message: `New size: ${replicas}; reason: ${reason}` };
    await inform(cluster, this.#autoscaler, event);
  }

  async #finish(): Promise<void> {
    const [cluster, autoscaler, { status, warnings }] = [this.#cluster, this.#autoscaler, this.#report];
    const warned = createHash('sha256').update(JSON.stringify(warnings)).digest('base64url').slice(0, 12);
    if (warned !== this.#note.warned)
      for (const warning of warnings) await warn(cluster, autoscaler, { component, ...warning });
    await cluster.notes.set(noteKey(inNamespace(autoscaler)), { ...this.#note, warned });
    const describe = (message: string): EventText => ({ component, reason: 'FailedUpdateStatus', message });
    if (!(await tryWrite(cluster, autoscaler, describe, () => this.#writeStatus()))) return;
    if (ambiguityOf(status) !== ambiguityOf(autoscaler.status))
      await wakeRivals(cluster, autoscaler.metadata.namespace!, this.#rivals);
  }

  async #writeStatus(): Promise<void> {
    const [cluster, autoscaler, { status }] = [this.#cluster, this.#autoscaler, this.#report];
    if (this.#runsAgain && defersStatus(cluster, autoscaler, status)) return;
    const { namespace = '', name = '' } = autoscaler.metadata;
    // Releases stored autoscalers without their index terms. Only a write that changes something adds them.
    const filter = { namespace, selector: fieldIs('metadata.name', name), term: ANY_AUTOSCALER };
    const lacksTerms = !this.#runsAgain && (await cluster.names(autoscalers, filter)).length === 0;
    const lastTransitionTime = formatTime(cluster.connection.now());
    if (lacksTerms) status.conditions = objects(status.conditions).map((one) => ({ ...one, lastTransitionTime }));
    await cluster.updateStatus(autoscalers, autoscaler, status).catch(async (error: unknown) => {
      if (!isLostRace(error)) throw error;
      await cluster.updateStatus(autoscalers, await this.#confirm(), status);
    });
    // The target may have changed unnoticed in the meantime.
    this.#runsAgain ||= lacksTerms;
  }
}
