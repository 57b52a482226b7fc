// Makes the calls of all producers during one attempt, so that each enqueue of a task creates one job (I24).
//
// - A job without an id gets its key as the id, and one with `reuseId` gets it as the call key. The leader then
//   recognizes a repeat as it does a resend, also after a crash, and at no cost to the first try.
// - The key is also the job's seed, by which the leader distinguishes a repeat from a conflicting call with the same id
//   (I26).
// - An enqueue that has a receipt is not sent again.
// - Between a workflow's steps, an enqueue is part of the history. A change to a job has a receipt there too, because a
//   replay that repeated only the cancel before an enqueue would cancel the new job.

import { randomUUID } from "node:crypto";
import { unlessAborted } from "../../../lib/abort.ts";
import { tenantIn } from "../../../protocol/apps/input-keys.ts";
import { isStepName } from "../../../protocol/apps/step-name.ts";
import { capture } from "../../../values/capture.ts";
import { checkList } from "../../../options/checker/plain-json.ts";
import { namedInput } from "../../../values/sent-value.ts";
import { jobSeed, sendNamed } from "../../../protocol/data/slot-mark.ts";
import { fromProblem, SkeinError, toProblem } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { KeySource } from "../../../protocol/model.ts";
import { outsideSteps, receiptKeyChars, receiptsName } from "../../../protocol/model/steps.ts";
import type { Track } from "../../steps/bursts.ts";
import { currentScope } from "../../steps/call-scope.ts";
import { effectName } from "../../steps/effect-names.ts";
import { CallKeys, digestOf, identityOf } from "./call-keys.ts";
import type { Receipts } from "./receipts.ts";
import { Removals } from "./removals.ts";
import { replayedResult } from "./replayed-result.ts";
import { sentBy } from "./sender.ts";
import { answersOf, partlyEnqueued } from "./slot-sdk.ts";
import type { Enqueued, JobToEnqueue, NamedCalls, JobCalls, SenderFields } from "./slot-sdk.ts";
import { declared, type EffectPorts, trackCall, trackDeeply, trackOf } from "./tracking.ts";

export interface ProducingAttempt extends EffectPorts {
  /** Whether an earlier attempt, or the job that this one retries, may have left receipts. */
  readonly isRepeat: boolean;
  /** Whether the attempt runs a batch, whose keys change when an input leaves it or joins another. */
  readonly isBatch?: boolean | undefined;
  readonly receipts: Receipts;
  /** Whether the masters accept a seed for a job's step keys. */
  readonly seedsJobs: boolean;
  /** The attempt's job and its tenant, if the masters accept them. Its enqueues then count as accepted work with any token (P12). */
  readonly sender?: SenderFields | undefined;
  /** Returns the same object for all code that one try of a step has started. */
  readonly step: () => { readonly name: string } | undefined;
  /** Parks the job. */
  readonly refuse?: (refusal: SkeinError) => void;
  /** Keeps the attempt from succeeding or halting until the change is made. */
  readonly delayEnd: <T>(change: Promise<T>) => Promise<T>;
}

/** If the job's tenant comes from its input, the leader says from which field. */
type Answer = Enqueued & { readonly tenantFrom?: KeySource };
type Receipt = Answer & { readonly tenant?: string | undefined };

type Send = (jobs: readonly JobToEnqueue[]) => Promise<readonly Enqueued[]>;

interface DetachedJob {
  /** Resolves to the id of the new job. The leader records that under the key `receipt`. */
  readonly submit: (receipt: string) => Promise<string>;
  /** Whether the job of an earlier try can be returned instead. */
  readonly mayReuse: (id: string) => Promise<boolean>;
}

/** One try of a step, or the code outside steps. */
interface Scope {
  readonly step: string;
  /** An earlier try of the step has enqueued in this attempt. */
  readonly isRetry?: boolean;
  checkpoint?: number;
  keys?: CallKeys | undefined;
}

interface Member {
  readonly index: number;
  readonly job: JobToEnqueue;
  /** It is the same for all members with one identity, and `key` is not. */
  readonly digest: string;
  key: string;
  /** The jobs of earlier tries that the task has cancelled in order to enqueue them again. */
  replaced?: string[];
  answer?: Enqueued | undefined;
}

export class TaskProducer {
  readonly #attempt: ProducingAttempt;
  readonly #outside: Scope = { step: outsideSteps };
  readonly #tries = new WeakMap<object, Scope>();
  /** The enqueues whose calls have thrown, which the task may make again. */
  readonly #thrown = new Set<string>();
  readonly #steps = new Set<string>();
  #declared = 0;
  readonly #removals = new Removals();

  constructor(attempt: ProducingAttempt) {
    this.#attempt = attempt;
  }

  get sender(): SenderFields | undefined {
    return this.#attempt.sender;
  }

  /** The calls for the task's own code. */
  once(plain: NamedCalls): NamedCalls {
    const calls = sentBy(this.sender, plain);
    const sendOne: Send = (jobs) =>
      Promise.all(jobs.map(({ task, input, ...options }) => calls.enqueue(task, input, options)));
    return {
      enqueue: (task, input, options) => {
        const jobs = [{ ...options, task, input }];
        // There is an answer for each job.
        return this.#enqueue(jobs, sendOne, options?.signal, ([answer]) => answer as Enqueued);
      },
      enqueueMany: (jobs, options) => {
        const send: Send = (some) => calls.enqueueMany(some, options);
        return this.#enqueue(jobs, send, options?.signal, (answers) => answers);
      },
      job: (task, id) => this.#handle(calls.job(task, id)),
      [sendNamed]: (request, ...rest) => {
        const send = () => calls[sendNamed](request, ...rest);
        const { method, path, body } = request;
        // A wait depends on the clock, so it differs in a replay.
        const route = path.replace(/\?wait=\d+$/, "");
        if (method === "GET") return trackCall(this.#attempt.track, send, route);
        const identity = [method, route, body];
        return this.#change(identity, () => this.#removals.ofRequest(request, send()));
      },
    };
  }

  /** Lets a workflow continue after this call. */
  track<T>(call: Promise<T>): Promise<T> {
    return trackCall(this.#attempt.track, () => call, "jobs");
  }

  /** A try that resumes from a checkpoint skips the enqueues before it, so the ranks start over there. */
  atCheckpoint(checkpoint: number, scope = this.#scope()): void {
    if (scope.checkpoint !== checkpoint) Object.assign(scope, { checkpoint, keys: undefined });
  }

  /** Call this with the promise of `ctx.lastCheckpoint`. */
  resuming<Found extends { readonly step: number } | undefined>(reading: Promise<Found>) {
    const scope = this.#scope();
    return reading.then((found) => {
      if (found) this.atCheckpoint(found.step, scope);
      return found;
    });
  }

  #scope(): Scope {
    const step = this.#attempt.step();
    if (!step) return this.#outside;
    const scope = this.#tries.get(step) ?? { step: step.name, isRetry: this.#steps.has(step.name) };
    this.#steps.add(step.name);
    this.#tries.set(step, scope);
    return scope;
  }

  #keysOf(scope: Scope): CallKeys {
    const { step, checkpoint = "" } = scope;
    const name = step === outsideSteps ? receiptsName : step;
    return (scope.keys ??= new CallKeys(`${this.#attempt.keyOf(name)}/${checkpoint}`));
  }

  // ── enqueues ───────────────────────────────────────────────────────────────────────────

  #enqueue<Result>(
    list: Iterable<JobToEnqueue>,
    send: Send,
    signal: AbortSignal | undefined,
    resultOf: (answers: Enqueued[]) => Result,
  ): Promise<Result> {
    let effect: string | undefined;
    const sending = this.#declareAndSend(list, send, signal, (name) => (effect = name));
    return trackCall(
      this.#attempt.track,
      () => sending.then(resultOf),
      effect ?? "enqueue",
      effect,
    );
  }

  async #declareAndSend(
    list: Iterable<JobToEnqueue>,
    send: Send,
    signal: AbortSignal | undefined,
    onDeclared: (name: string) => void,
  ): Promise<Enqueued[]> {
    const jobs = Array.from(checkList(list), capture);
    if (this.#attempt.isBatch && jobs.some(({ id }) => id === undefined)) throw unnamedInBatch();
    const scope = this.#scope();
    if (scope.step === outsideSteps) this.#attempt.receipts.keepReads();
    const ofScope = this.#keysOf(scope);
    const digests = jobs.map((job, i) => {
      const what = `The input of ${job.task}${jobs.length > 1 ? ` (job ${i})` : ""}`;
      return ofScope.digestOf(identityOf(job, what));
    });
    const keys = ofScope.take(jobs, digests);
    const name = scope.step === outsideSteps ? nameOfCall(jobs, keys) : undefined;
    const members = jobs.map((job, index): Member => {
      return { index, job, digest: digests[index] ?? "", key: keys[index] ?? "" };
    });
    const isIdempotent = jobs.every(({ id, reuseId }) => id !== undefined && !reuseId);
    const isDeclared =
      name !== undefined &&
      !this.#thrown.has(name) &&
      ++this.#declared <= limits.recordedEnqueuesMax;
    if (isDeclared) onDeclared(name);
    const declaring = isDeclared ? declared(this.#attempt, name, isIdempotent) : undefined;
    try {
      const verdict = declaring && (await declaring);
      if (verdict && "skipped" in verdict) return members.map(skippedAnswer);
      const { seedsJobs, isRepeat, delayEnd } = this.#attempt;
      const mayFindUnseeded = verdict !== undefined || (!seedsJobs && (isRepeat || scope.isRetry));
      const sending = mayFindUnseeded ? keepingFirst(send) : send;
      return await delayEnd(this.#answer(scope.step, members, sending, signal));
    } catch (error) {
      if (name) this.#thrown.add(name);
      if (name) this.#attempt.failed(name, error);
      const failed = members.filter(({ answer }) => !answer);
      if (isConflict(error) && !this.#attempt.seedsJobs)
        for (const one of failed) this.#attempt.receipts.add(scope.step, conflictKey(one), "");
      ofScope.giveBack(
        digests,
        keys,
        failed.map(({ index }) => index),
      );
      throw error;
    }
  }

  async #answer(step: string, members: Member[], send: Send, signal: AbortSignal | undefined) {
    const { receipts, isRepeat } = this.#attempt;
    if (isRepeat) await unlessAborted(this.#readReceipts(), signal);
    for (const one of members) {
      const answer = this.#receiptFor(one);
      if (answer && this.#removals.isEmpty && receipts.find(conflictKey(one)) === undefined)
        one.answer = answer;
    }
    for (let open = members.filter(({ answer }) => !answer); open.length > 0;) {
      const sent = open;
      const take = (answers: readonly (Enqueued | Error | undefined)[]) =>
        sent.filter((one, i) => this.#isReplaced(step, one, answers[i]));
      open = await send(sent.map((one) => this.#withKey(one))).then(take, (error: unknown) => {
        const partial = answersOf(error);
        if (!partial) throw error;
        take(partial.answers);
        const failed = partial.failed.map((one) => ({
          ...one,
          index: sent[one.index]?.index ?? 0,
        }));
        throw sent.length === members.length
          ? error
          : partlyEnqueued(members.length, { failed, answers: [] });
      });
    }
    return members.flatMap(({ answer }) => answer ?? []);
  }

  /** If the receipt is for a job of another tenant, the member gets a key of its own, and so its job gets other step keys. */
  #receiptFor(member: Member): Enqueued | undefined {
    const receipt = receiptIn(this.#attempt.receipts.find(member.key), member);
    if (!receipt) return undefined;
    const { tenantFrom, tenant: recorded, ...answer } = receipt;
    const tenant = tenantOf(member, tenantFrom);
    if (tenant === recorded) return answer;
    member.key = digestOf(JSON.stringify([member.key, tenant]));
    return this.#receiptFor(member);
  }

  /** The key also seeds the job's step keys, so that it has the same ones if a restore has lost it (Q13). */
  #withKey({ job, key: first, replaced }: Member): JobToEnqueue {
    const key = replaced ? digestOf(`${first}+${replaced.length}`) : first;
    // A job that replaces a deleted one has the same key. It needs a new seed, or its effects would be deduplicated
    // against those of the deleted job.
    const seed = this.#removals.isEmpty ? key : `${key}.${randomUUID()}`;
    return {
      ...job,
      // `keepFirst` without an id must still be refused.
      id: job.id === undefined && !job.keepFirst ? key : job.id,
      ...(job.reuseId && { callKey: job.callKey ?? key }),
      ...(this.#attempt.seedsJobs && { [jobSeed]: seed }),
    };
  }

  /** The ids still protect the jobs if the attempt is over, or its records are gone. */
  #readReceipts(): Promise<void> {
    return this.#attempt.receipts.read().catch(() => {});
  }

  /**
   * Processes the leader's answer. Returns true if it refers to a job that this attempt has cancelled in order to
   * enqueue it again.
   */
  #isReplaced(step: string, member: Member, given: Answer | Error | undefined): boolean {
    if (!given || given instanceof Error) return false;
    const { tenantFrom, ...found } = given;
    const { job, replaced } = member;
    const isOwn = job.id === undefined && !found.skipped;
    // If the job's id cannot be reused, resending the job under another key yields a conflict.
    if (
      (!found.skipped || job.reuseId) &&
      this.#removals.covers(found) &&
      !replaced?.includes(found.jobId)
    ) {
      member.replaced = [...(replaced ?? []), found.jobId];
      return true;
    }
    // Only this enqueue can have created a job with its key.
    member.answer = isOwn ? { ...found, created: true } : found;
    // The key of any other job covers its whole input.
    const hasOpenInput = job.id !== undefined && !job.reuseId;
    const owner = hasOpenInput &&
      tenantFrom && { tenantFrom, tenant: tenantOf(member, tenantFrom) };
    this.#attempt.receipts.add(step, member.key, receiptOf({ ...member.answer, ...owner }, member));
    return false;
  }

  // ── other calls ────────────────────────────────────────────────────────────────────────

  /**
   * Call this when the task makes a detached submit. The returned function resolves to the id of its job. A replay gets
   * the same job in any case. A retry gets it only if `exactInput` is equal, and `mayReuse` agrees.
   */
  detachedJob(identity: string, exactInput = "lazy") {
    const { receipts, isRepeat, seedsJobs, delayEnd } = this.#attempt;
    const scope = this.#scope();
    const keys = this.#keysOf(scope);
    const next = (text: string) => keys.next(keys.digestOf(`detached ${text}`));
    const ofReplay = scope.step === outsideSteps ? next(identity) : undefined;
    const ofRetry = next(identity + exactInput);
    const findOrSubmit = async ({ submit, mayReuse }: DetachedJob) => {
      // Unlike an enqueued job, this one has no derived id that would protect it if the read failed.
      if (isRepeat) await receipts.read();
      const earlier = receipts.find(ofRetry);
      if (earlier !== undefined && (await mayReuse(earlier))) return earlier;
      const id = await submit(ofRetry.slice(0, receiptKeyChars));
      // A master of 0.11.0 records nothing.
      if (seedsJobs) receipts.remember(ofRetry, id);
      else receipts.add(scope.step, ofRetry, id);
      return id;
    };
    return (job: DetachedJob): Promise<string> =>
      delayEnd(ofReplay ? this.#changeOnce(ofReplay, () => findOrSubmit(job)) : findOrSubmit(job));
  }

  #handle(job: JobCalls): JobCalls {
    const { task, id } = job;
    const change = <T>(what: string, act: () => Promise<T>) => this.#change([what, task, id], act);
    const track = trackOf(`${task}/${id}`, this.#attempt.track);
    return {
      task,
      id,
      view: (...given) => trackCall(track, () => job.view(...given), "view"),
      result: (...given) => this.#result(track, job, ...given),
      stream: (...given) => trackDeeply(track, () => job.stream(...given), "stream"),
      cancel: (...given) => change("cancel", () => this.#removals.ofJob(job.cancel(...given))),
      delete: (...given) => change("delete", () => this.#removals.ofJob(job.delete(...given))),
      retry: (...given) => change("retry", () => job.retry(...given)),
      change: (...given) => {
        const [wanted, options] = [capture(given[0]), given[1]];
        return change("change", () => job.change(wanted, options));
      },
      send: (name, given, options) => {
        const value = capture(given);
        return change(`send ${name}`, () => job.send(name, value, options));
      },
    };
  }

  #result(track: Track, job: JobCalls, ...given: Parameters<JobCalls["result"]>): Promise<unknown> {
    const scope = this.#scope();
    // The function of `ctx.unrecorded` is meant to read again.
    if (scope.step !== outsideSteps || currentScope())
      return trackCall(track, () => job.result(...given), "result");
    const keys = this.#keysOf(scope);
    const key = keys.next(keys.digestOf(`result ${JSON.stringify([job.task, job.id])}`));
    return replayedResult({ ...this.#attempt, track }, key, job, ...given);
  }

  #change<T>(identity: readonly unknown[], act: () => Promise<T>): Promise<T> {
    const scope = this.#scope();
    if (scope.step !== outsideSteps) return act();
    this.#attempt.receipts.keepReads();
    const keys = this.#keysOf(scope);
    const key = keys.next(keys.digestOf(`change ${JSON.stringify(identity)}`));
    const { track, delayEnd } = this.#attempt;
    return trackCall(track, () => delayEnd(this.#changeOnce(key, act)), key);
  }

  async #changeOnce<T>(key: string, act: () => Promise<T>): Promise<T> {
    const { receipts, isRepeat } = this.#attempt;
    if (isRepeat) await this.#readReceipts();
    const receipt = receipts.find(key);
    if (receipt !== undefined) {
      const { value, problem } = JSON.parse(receipt);
      if (problem) throw fromProblem(problem);
      return value;
    }
    try {
      const value = await act();
      receipts.addProvisional(key, JSON.stringify({ value }));
      return value;
    } catch (error) {
      // A cancel that has found no job must not find the one that the workflow enqueues next.
      if (error instanceof SkeinError && error.code === "not_found")
        receipts.addProvisional(key, JSON.stringify({ problem: toProblem(error) }));
      throw error;
    }
  }
}

/**
 * For a repeat whose earlier tries had no seed, so that the leader would attribute their jobs to another call. A master
 * of 0.11.0 rejects `keepFirst`, but reports no conflict either.
 */
function keepingFirst(send: Send): Send {
  return (jobs) =>
    send(jobs).catch((error: unknown) => {
      if (!isConflict(error)) throw error;
      return send(jobs.map((job) => ({ ...job, keepFirst: true })));
    });
}

/**
 * Only an explicit id shows which input of a batch an enqueue belongs to. The error is final, because a retry would
 * repeat the call.
 */
function unnamedInBatch(): SkeinError {
  const message =
    "A job or a message of a batch needs an id, or it would be created again when its input joins another batch.";
  const hint =
    "Pass id: ctx.members[i].idempotencyKey if it is for one input, or id: ctx.idempotencyKey if it is for the whole batch.";
  return Object.assign(new SkeinError("invalid", message, { hint }), { final: true });
}

/** The error may come from another copy of Skein. */
function isConflict(error: unknown): boolean {
  return Reflect.get(Object(error), "code") === "conflict";
}

/**
 * Marks an id that has had a conflict. Without a seed, its receipt lacks a tenant that comes from the input, so it must
 * not answer a later try, whose list may begin with the job of another tenant.
 */
function conflictKey({ digest }: Member): string {
  return digestOf(`${digest} conflict`);
}

/** The call's name in the history. An empty list has no effect, and the call itself refuses an invalid task name. */
function nameOfCall([first]: readonly JobToEnqueue[], keys: readonly string[]): string | undefined {
  const name = first && effectName("enqueue", first.task, digestOf(keys.join()));
  return isStepName(name) ? name : undefined;
}

/** Nothing is known about the job that an earlier release or other code has created for it. */
function skippedAnswer({ job, key }: Member): Enqueued {
  return { id: job.id ?? key, jobId: "", created: false, state: "waiting" };
}

function tenantOf({ job }: Member, source: KeySource | undefined): string | undefined {
  return source && tenantIn(source, namedInput(job.input, "The input").json);
}

/** The usual answer needs only the id that Skein has assigned. */
function receiptOf(answer: Receipt, { job, key }: Member): string {
  const isUsual = answer.created && answer.state === "waiting" && answer.id === (job.id ?? key);
  return isUsual && !answer.tenantFrom ? answer.jobId : JSON.stringify(answer);
}

function receiptIn(receipt: string | undefined, { job, key }: Member): Receipt | undefined {
  if (receipt === undefined) return undefined;
  if (receipt.startsWith("{")) return JSON.parse(receipt);
  return { id: job.id ?? key, jobId: receipt, created: true, state: "waiting" };
}
