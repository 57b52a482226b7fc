// Finds the bearer of a task token in this master's own state (D12).
//
// - The state says which worker process runs the attempt, and so which key must have signed the task token.
// - A task token that acts in a person's name is valid only while that person has a token that can submit jobs.
//   Otherwise somebody whose tokens were revoked could continue with the task token of a service or a job that they
//   started earlier.
// - The task token of an app belongs to no attempt. It makes the app a producer for as long as its worker is registered.
// - A worker that registered with an app's token signs only scoped task tokens, which end with that token (D19).
// - As with tokens, a task token is refused only after this master has read the journal to its end.

import { timingSafeEqual } from "node:crypto";
import { workerOf } from "../../core/columns.ts";
import { actingName, checkToken, vouchesFor } from "../../core/tokens/token-table.ts";
import { isBatchWanted } from "../../core/batching/members.ts";
import type { Job, State, Token, Worker } from "../../core/state.ts";
import { isCurrent, isTerminatingAttempt } from "../../core/tasks.ts";
import { workerKey } from "../../payloads/transfer/grants.ts";
import { appTaskTokenClaims, taskTokenSecret } from "../../payloads/transfer/task-tokens.ts";
import { parseToken, type TaskTokenClaims, type TokenParts } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { appOwnerName, outboxName, ownTokenName } from "../../protocol/model/cluster.ts";
import { readState } from "../deciding/loop/propose.ts";
import { attemptOver, type Bearer } from "./bearer.ts";
import type { BearersPorts } from "./bearers.ts";
import { inTime } from "./journal-end.ts";
import { isAway } from "../../core/workers/worker.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { isOfApp } from "../../core/flows/families.ts";

interface TaskTokensPorts extends BearersPorts {
  readonly blocked: {
    block(state: State, taskToken: TaskTokenClaims, error: SkeinError): SkeinError;
  };
  /** Whether the cluster has an outbox. If it has none, the outbox's name can only belong to a person. */
  readonly hasOutbox: boolean;
}

const parsedMax = 4_096;

export class TaskTokens {
  readonly #clusterToken: string;
  readonly #ports: TaskTokensPorts;
  /** The token that last vouched for a job's task tokens. It saves a search through all tokens. */
  readonly #vouchers = new WeakMap<Job, string>();
  readonly #appClaims = new WeakMap<WorkerInfo, TaskTokenClaims>();
  readonly #keys = new WeakMap<WorkerInfo, string>();
  /** Recently parsed task tokens, by their text. Every step of an attempt sends the same task token. */
  #parsed = new Map<string, TokenParts>();
  /** For the secret of each parsed task token, the worker process that is known to have signed it. */
  readonly #signers = new WeakMap<Uint8Array, WorkerInfo>();

  constructor(clusterToken: string, ports: TaskTokensPorts) {
    this.#clusterToken = clusterToken;
    this.#ports = ports;
  }

  /** Like `parseToken`. A task token from here has its signature verified once, and only the state is checked each time. */
  parse(text: string): TokenParts | undefined {
    const known = this.#parsed.get(text);
    if (known) return known;
    const parts = parseToken(text);
    if (!parts?.taskToken) return parts;
    if (this.#parsed.size >= parsedMax) this.#parsed = new Map();
    this.#parsed.set(text, parts);
    return parts;
  }

  /** Whether this master has recently verified the task token. Its attempt may have ended since. */
  wasVerified(text: string): boolean {
    const parts = this.#parsed.get(text);
    return parts !== undefined && this.#signers.has(parts.secret);
  }

  /** Returns the bearer if that needs no waiting. Otherwise call `find`. */
  known(secret: Uint8Array, taskToken: TaskTokenClaims): Bearer | undefined {
    const found = this.#ports.loop.peek((state) => this.#check(state, secret, taskToken));
    return found instanceof SkeinError ? undefined : found;
  }

  /** @throws SkeinError `unauthorized`, `stalled` */
  async find(secret: Uint8Array, taskToken: TaskTokenClaims): Promise<Bearer> {
    const { journalEnd, clock } = this.#ports;
    await journalEnd.reach();
    const checked = readState(this.#ports, (state) => this.#check(state, secret, taskToken));
    const found = await inTime(checked, clock);
    if (found instanceof SkeinError) throw found;
    return found;
  }

  /** Whether a task token that was admitted earlier is still valid. */
  isValid(state: State, taskToken: TaskTokenClaims, isAborted = false): boolean {
    const running = runningAttempt(state, taskToken);
    if (running?.isAborted !== isAborted) return false;
    const { appToken } = running.worker.info;
    if (appToken === undefined) return this.#isVouchedFor(state, running.job);
    return this.#scopedBy(state, appToken) !== undefined;
  }

  #check(state: State, secret: Uint8Array, taskToken: TaskTokenClaims): Bearer | SkeinError {
    if (taskToken.job === 0) return this.#checkApp(state, secret, taskToken);
    const running = runningAttempt(state, taskToken);
    if (!running) return attemptOver();
    if (!this.#isSignedBy(running.worker, secret, taskToken)) return attemptOver();
    const isAborted = running.isAborted || undefined;
    const { appToken } = running.worker.info;
    if (appToken !== undefined) {
      const scoped = this.#scopedBy(state, appToken);
      if (!scoped) return attemptOver();
      const { name, scope } = scoped;
      return { hash: undefined, taskToken, isAborted, name, scope, party: "scopedPass" };
    }
    const name = running.job.spec.by;
    if (!this.#isVouchedFor(state, running.job))
      return running.isAborted
        ? attemptOver()
        : this.#ports.blocked.block(state, taskToken, personGone(name));
    return { hash: undefined, taskToken, isAborted, name, party: "pass" };
  }

  /**
   * The task token acts as the app. If it acted in the name of the job's sender, it could replace that sender's unique
   * jobs.
   */
  #scopedBy({ tokens }: State, hash: string): Required<Pick<Bearer, "name" | "scope">> | undefined {
    const token = tokens.get(hash);
    if (!token?.scope || checkToken(token, this.#ports.clock.wall())) return undefined;
    return { name: actingName(token), scope: token.scope };
  }

  #checkApp(
    { workers }: State,
    secret: Uint8Array,
    taskToken: TaskTokenClaims,
  ): Bearer | SkeinError {
    for (const worker of workers.values()) {
      const { info, number, state } = worker;
      if (!info.app || state === "gone" || this.#appTaskTokenClaims(info).task !== taskToken.task)
        continue;
      // This task token would reach the tasks of every app. An app with a token uses that instead.
      if (info.appToken !== undefined || !this.#isSignedBy(worker, secret, taskToken)) continue;
      if (isAway(worker)) return workerLost(info.id);
      const name = appOwnerName(info.app.name);
      return { hash: undefined, name, party: "producer", appWorker: number };
    }
    return attemptOver();
  }

  #appTaskTokenClaims(info: WorkerInfo): TaskTokenClaims {
    const taskToken = this.#appClaims.get(info) ?? appTaskTokenClaims(info.id);
    this.#appClaims.set(info, taskToken);
    return taskToken;
  }

  #isSignedBy({ info }: Worker, secret: Uint8Array, taskToken: TaskTokenClaims): boolean {
    if (this.#signers.get(secret) === info) return true;
    const key =
      this.#keys.get(info) ??
      workerKey(this.#clusterToken, info.id, info.incarnation, info.appToken);
    this.#keys.set(info, key);
    if (!timingSafeEqual(secret, taskTokenSecret(key, taskToken))) return false;
    this.#signers.set(secret, info);
    return true;
  }

  #isVouchedFor(state: State, job: Job): boolean {
    const { tokens } = state;
    const { by } = job.spec;
    if (by === ownTokenName || isOfApp(state, job)) return true;
    if (by === outboxName && this.#ports.hasOutbox) return true;
    const wall = this.#ports.clock.wall();
    const vouches = (token: Token | undefined) => vouchesFor(token, by, wall);
    if (vouches(tokens.get(this.#vouchers.get(job) ?? ""))) return true;
    const voucher = [...tokens.values()].find(vouches);
    if (voucher) this.#vouchers.set(job, voucher.hash);
    return voucher !== undefined;
  }
}

function runningAttempt(
  state: State,
  { job: number, task, attempt }: TaskTokenClaims,
): { readonly job: Job; readonly worker: Worker; readonly isAborted: boolean } | undefined {
  const { jobs, workers } = state;
  const job = jobs.get(number);
  if (!job || task >= job.tasks.count) return undefined;
  const worker = workers.get(workerOf(job.tasks, task));
  if (!worker) return undefined;
  if (isCurrent(job, task, attempt, worker.number)) return { job, worker, isAborted: false };
  return isTerminatingAttempt(job, task, attempt, worker.number)
    ? { job, worker, isAborted: !isBatchWanted(state, job, task) }
    : undefined;
}

/** The worker may register again, so the caller should retry. */
function workerLost(id: string): SkeinError {
  const message = `This task token belongs to the app of worker ${id}, which is not connected to the leader.`;
  return new SkeinError("stalled", message, { hint: "Check the worker's log.", retryAfter: 1 });
}

/** This error omits `ended`, because a new token with that name makes the task token valid again. */
function personGone(name: string): SkeinError {
  const message = `This task token acts on behalf of ${name}, who no longer has a token that can submit jobs.`;
  return new SkeinError("unauthorized", message, {
    hint: `Run \`skein token create ${name}\`, or restart the job or service with another token.`,
  });
}
