// Checks what the journal says about hosted workers: their places (S15), their suspects (H7), and when they are
// forgotten. It counts each task's losses by itself, from the entries.

import { workerOf } from "../../../src/core/columns.ts";
import type { Effect } from "../../../src/core/effect.ts";
import type { Assigned, Entry, WorkerLost } from "../../../src/core/entry.ts";
import { isAsleep } from "../../../src/core/flows/families.ts";
import { hostLosses } from "../../../src/core/hosted/suspects.ts";
import { tasksOn } from "../../../src/core/on-worker.ts";
import type { Job, Worker } from "../../../src/core/state.ts";
import { permitsFor } from "../../../src/protocol/apps/permits.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { endReasons, taskState } from "../../../src/protocol/model.ts";
import type { Hosted } from "../../../src/protocol/model/workers.ts";
import { decodeOutcomes } from "../../../src/protocol/outcome-block.ts";
import type { SimHosts } from "../world.ts";

const suspectFrom = 2;
const poisonAt = 5;

export class HostedChecker {
  readonly #hosts: SimHosts;
  /** By job, because each named job here has one task. */
  readonly #losses = new Map<number, number>();
  /** By job: the suspects that were lost together with it, and their losses until then. */
  readonly #shared = new Map<number, [job: number, losses: number][]>();
  /** When each suspect's delay ends, by either clock (T1). */
  readonly #notBefore = new Map<number, { readonly time: number; readonly wall: number }>();
  /** The jobs that must end in this batch. */
  readonly #doomed = new Set<number>();

  constructor(hosts: SimHosts) {
    this.#hosts = hosts;
  }

  before(entry: Entry): void {
    const { world, counts } = this.#hosts;
    const { workers, time } = world.checker.shadow;
    if (entry.kind === "workerLost" && workers.get(entry.worker)?.hosted) this.#lost(entry);
    else if (entry.kind === "workerRegistered") {
      const { info } = workers.get(entry.worker) ?? {};
      const isSame = JSON.stringify(info?.hosted) === JSON.stringify(entry.info.hosted);
      if (info?.incarnation === entry.info.incarnation && !isSame) counts.changedLimits++;
    } else if (entry.kind === "workerForgotten") {
      const { hosted, lostTime = 0 } = workers.get(entry.worker) ?? {};
      if (!hosted) return;
      const isDue = lostTime > 0 && time >= lostTime + limits.lostHostedWorkerMs;
      world.check(isDue, `W15: worker ${entry.worker} is forgotten too soon`);
      counts.forgotten++;
    }
  }

  #lost({ charged }: WorkerLost): void {
    const { jobs, time, wall } = this.#hosts.world.checker.shadow;
    const due = { time: time + limits.suspectDelayMs, wall: wall + limits.suspectDelayMs };
    const lost = charged
      .map(([number]) => number)
      .filter((number) => jobs.get(number)?.tasks.counts[taskState.assigned] === 1);
    this.#shareOrWithdraw(lost);
    for (const number of lost) {
      const losses = (this.#losses.get(number) ?? 0) + 1;
      this.#losses.set(number, losses);
      if (losses >= suspectFrom) this.#notBefore.set(number, due);
      if (losses >= poisonAt) this.#doomed.add(number);
    }
  }

  #shareOrWithdraw(lost: readonly number[]): void {
    const suspects = lost.filter((job) => this.#isSuspect(job));
    for (const job of lost) {
      const shared = this.#shared.get(job) ?? [];
      const other = suspects.find((one) => one !== job);
      if (other === undefined) {
        for (const [suspect, losses] of shared)
          this.#losses.set(suspect, Math.min(losses, this.#losses.get(suspect) ?? 0));
        this.#shared.delete(job);
      } else if (!this.#isSuspect(job)) {
        this.#shared.set(job, [...shared, [other, this.#losses.get(other) ?? 0]]);
      }
    }
  }

  after(entry: Entry): void {
    if (entry.kind === "assigned") this.#assigned(entry);
    // A change of a job's time ends its backoff.
    else if (entry.kind === "jobChanged") this.#notBefore.delete(entry.job);
    else if (entry.kind === "woken") {
      const { time, wall } = this.#hosts.world.checker.shadow;
      const due = this.#notBefore.get(entry.job);
      if (due && (time >= due.time || wall >= due.wall)) this.#notBefore.delete(entry.job);
    } else if (entry.kind === "stepsAdded" && entry.attempt > 0) {
      if (!entry.records.some(({ type }) => type === "value" || type === "error")) return;
      if (this.#isSuspect(entry.job)) this.#hosts.counts.clearedSuspects++;
      this.#losses.delete(entry.job);
      this.#shared.delete(entry.job);
    }
  }

  #assigned(entry: Assigned): void {
    const { world, counts } = this.#hosts;
    const { jobs, workers } = world.checker.shadow;
    const [job, worker] = [jobs.get(entry.job), workers.get(entry.worker)];
    if (!job || !worker) return;
    const [own, counted] = [this.#losses.get(job.number) ?? 0, hostLosses(job, 0)];
    world.check(own === counted, `H7: job ${job.number} has had ${own} losses, not ${counted}`);
    const isRested = !this.#notBefore.has(job.number);
    world.check(isRested, `H7: the suspect ${job.number} starts before its delay is over`);
    const { hosted } = worker.info;
    if (hosted) return this.#assignedToHosted(job, worker, hosted);
    if (job.spec.code.kind === "app") counts.besideAppWorkers++;
  }

  #assignedToHosted(job: Job, worker: Worker, hosted: Hosted): void {
    const { world, counts } = this.#hosts;
    const where = `job ${job.number} on ${worker.info.id}`;
    world.check(job.spec.code.kind === "app", `S15: ${where} is not a named job`);
    if (!worker.active.has(job.number)) {
      world.check(!this.#losses.has(job.number), `H7: ${where} is sent ahead after a loss`);
      return void counts.sentAhead++;
    }
    const awake = this.#awakeOn(worker);
    const { key, limit } = permitsFor(hosted, job.spec);
    const taken = awake.filter(({ spec }) => permitsFor(hosted, spec).key === key).length;
    world.check(taken <= limit, `S15: ${where} takes place ${taken} of ${limit} in ${key}`);
    if (taken === limit) counts.fullPermits++;
    if (job.spec.hook !== undefined) counts.hookStarts++;
    const suspects = awake.filter(({ number }) => this.#isSuspect(number)).length;
    if (!this.#isSuspect(job.number)) return void (counts.besideSuspects += Math.sign(suspects));
    world.check(suspects === 1, `H7: ${where} starts beside another suspect`);
    const ageMs = world.checker.shadow.time - worker.registeredTime;
    world.check(ageMs >= limits.suspectDelayMs, `H7: ${where} is a suspect on a new worker`);
    counts.suspectStarts++;
  }

  #awakeOn(worker: Worker): Job[] {
    const { shadow } = this.#hosts.world.checker;
    return tasksOn(shadow, worker)
      .flatMap(({ job }) => shadow.jobs.get(job) ?? [])
      .filter((job) => worker.active.has(job.number))
      .filter((job) => workerOf(job.tasks, 0) === worker.number && !isAsleep(job, 0));
  }

  #isSuspect(job: number): boolean {
    return (this.#losses.get(job) ?? 0) >= suspectFrom;
  }

  effect(effect: Effect): void {
    const { world, counts } = this.#hosts;
    if (effect.kind !== "outcomes") return;
    const isDoomed = this.#doomed.delete(effect.job);
    if (decodeOutcomes(effect.block).codes[0] !== endReasons.poison.code) return;
    if (isDoomed) return void counts.poisoned++;
    const deaths = world.checker.shadow.jobs.get(effect.job)?.deaths.get(0)?.length ?? 0;
    const isOrdinary = deaths >= limits.deathsMax || !this.#losses.has(effect.job);
    world.check(isOrdinary, `H7: job ${effect.job} is poison before its fifth loss`);
  }

  committed(): void {
    const { world } = this.#hosts;
    const [spared] = this.#doomed;
    world.check(spared === undefined, `H7: job ${spared} continues after its fifth loss`);
    const { workers, time } = world.checker.shadow;
    for (const { info, hosted, lostTime } of workers.values()) {
      // A batch that holds only an election fires no timers.
      const isLate = hosted && lostTime > 0 && time > lostTime + limits.lostHostedWorkerMs + 30_000;
      world.check(!isLate, `W15: ${info.id} is not forgotten`);
    }
  }
}
