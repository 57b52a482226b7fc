// Checks what a seed with an app adds to the journal: who gets a name, paused keys (S11), the jobs of hooks (C6,
// C7) and snapshots. Ids and steps have checkers of their own.

import { digestOf } from "../../../src/core/digest.ts";
import type { Effect } from "../../../src/core/effect.ts";
import type { Assigned, AttemptFailed, Entry, PartAdded } from "../../../src/core/entry.ts";
import type { HookInput, HookSettings } from "../../../src/core/hooks/hook.ts";
import { decodeState, encodeState } from "../../../src/core/snapshot.ts";
import type { Job } from "../../../src/core/state.ts";
import { stepBackoffsOf } from "../../../src/core/steps/backoffs.ts";
import type { Manifest } from "../../../src/protocol/model/apps.ts";
import type { SimInput } from "../executor.ts";
import type { SimApps } from "../world.ts";
import { IdChecker } from "./id-checker.ts";
import { hasTask } from "./knobs.ts";
import { StepChecker } from "./step-checker.ts";
import { undoName } from "../../../src/protocol/apps/undos.ts";
import { codeIdOf } from "../../../src/core/parking/parking.ts";
import { present } from "../../../src/core/invariants.ts";

interface RetryAfterJson {
  readonly fields: { readonly afterMs: number; readonly pauseKey: boolean };
  readonly stepRetry?: { readonly seen?: number };
}

const snapshotEvery = 16;

function isResumed(entry: Entry, batch: readonly Entry[]): boolean {
  return batch[batch.indexOf(entry) + 1]?.kind === "keyResumed";
}

export class AppChecker {
  readonly ids: IdChecker;
  readonly steps: StepChecker;
  /** By hook, the occurrences that have no job yet, as "TYPE JOB". */
  readonly owed = new Map<string, Set<string>>();
  readonly #apps: SimApps;
  readonly #hooks = new Map<string, HookSettings>();
  readonly #pausedHooks = new Set<string>();
  readonly #ofHooks = new Set<number>();
  /** By worker, the version that it registered with. */
  readonly #versions = new Map<number, Manifest | undefined>();
  /** By "key NAME" or "queue NAME", the cluster time at which its pause ends. */
  readonly #pauses = new Map<string, number>();

  constructor(apps: SimApps) {
    this.#apps = apps;
    this.ids = new IdChecker(apps);
    this.steps = new StepChecker(apps);
  }

  after(entry: Entry, batch: readonly Entry[]): void {
    this.#apps.erasures?.before(entry);
    this.ids.after(entry, batch);
    this.#apps.erasures?.after(entry);
    this.steps.after(entry, batch);
    this.#apps.undos?.checker.after(entry);
    this.#apps.topics?.after(entry);
    if (entry.kind === "assigned") this.#assigned(entry);
    else if (entry.kind === "attemptFailed") this.#failed(entry);
    else if (entry.kind === "tasksParked") this.#apps.counts.refusals++;
    else if (entry.kind === "trialSet") this.#apps.counts.trials += entry.woken.length;
    else if (entry.kind === "tasksUnparked") this.#apps.counts.releases++;
    else if (entry.kind === "limitPaused")
      present(this.#apps.limits, "limits").counts.limitPauses++;
    else if (entry.kind === "roomAwaited") this.#apps.rooms?.awaited(entry);
    else if (entry.kind === "partAdded") this.#input(entry);
    else if (entry.kind === "queueSet" && isResumed(entry, batch))
      this.#pauses.delete(`queue ${entry.name}`);
    else if (entry.kind === "hookChanged") this.#hookChanged(entry);
    else if (entry.kind === "workerRegistered") {
      const own = this.#apps.versions.find(({ version }) => version === entry.info.app?.version);
      this.#versions.set(entry.worker, own);
    }
  }

  #assigned(entry: Assigned): void {
    const { world, counts } = this.#apps;
    const { shadow } = world.checker;
    const { code, task, concurrency, tenant, queue } = this.#job(entry.job).spec;
    const isOpen = shadow.time >= (this.#pauses.get(`queue ${queue}`) ?? 0);
    world.check(isOpen, `S11: job ${entry.job} is assigned while its queue is paused`);
    if (code.kind !== "app") return;
    const own = this.#versions.get(entry.worker);
    const has = own !== undefined && hasTask(own, task);
    world.check(has, `names: job ${entry.job} is assigned to a worker without the task ${task}`);
    const refusers = this.#job(entry.job).parking?.byTask.get(entry.first)?.by ?? [];
    const isNew = !refusers.includes(codeIdOf(present(shadow.workers.get(entry.worker), "worker")));
    world.check(isNew, `Q32: job ${entry.job} is assigned to a worker that has refused it`);
    const isFree = shadow.time >= (this.#pauses.get(`key ${concurrency?.key}`) ?? 0);
    world.check(isFree, `S11: job ${entry.job} is assigned while its key is paused`);
    if (tenant !== undefined) counts.tenantStarts++;
  }

  #failed({ job, task, error, until }: AttemptFailed): void {
    const { world, counts } = this.#apps;
    const { time } = world.checker.shadow;
    const text = Buffer.from(error).toString();
    if (!text.includes('"RetryAfter"')) return;
    // The slot wrote it.
    const { fields, stepRetry } = JSON.parse(text) as RetryAfterJson;
    const due = time + fields.afterMs;
    // The backoff of a step is recognized by its deadline, so the task's own takes the next free millisecond (Q23).
    const isOwn = stepRetry?.seen === undefined && due > time;
    const taken = isOwn ? stepBackoffsOf(this.#job(job), task).map((wait) => wait.time) : [];
    let end = due;
    while (taken.includes(end)) end++;
    world.check(until === end, `S11: job ${job} is retried at ${until}, and not at ${end}`);
    counts.retriesLater++;
    if (!fields.pauseKey) return;
    const { concurrency, queue } = this.#job(job).spec;
    const key = concurrency ? `key ${concurrency.key}` : `queue ${queue}`;
    this.#pauses.set(key, Math.max(due, this.#pauses.get(key) ?? 0));
    counts.pausedKeys++;
  }

  /** The ids of named jobs are made inside the masters, so their inputs become known here. */
  #input({ job, bytes }: PartAdded): void {
    const { world, counts } = this.#apps;
    const { id, spec } = this.#job(job);
    if (spec.code.kind !== "app") return;
    // A producer, a parent or a hook wrote it.
    const input = JSON.parse(Buffer.from(bytes).toString()) as SimInput & Partial<HookInput>;
    world.inputs.set(`${id}/0`, input);
    if (spec.undoOf) {
      const own = JSON.stringify(world.inputs.get(`${spec.undoOf.job}/0`));
      world.check(JSON.stringify(input) === own, `Q17: the undo ${job} has another input`);
      if (input.skeinHook !== undefined) this.#ofHooks.add(job);
      return;
    }
    const { skeinHook: hook, occurrences = [] } = input;
    if (hook === undefined) return;
    this.#ofHooks.add(job);
    world.check(!this.#pausedHooks.has(hook), `C6: the paused hook ${hook} makes job ${job}`);
    world.check(occurrences.length === 1, `C6: job ${job} has ${occurrences.length} occurrences`);
    const what = occurrences.map((one) => `${one.type} ${"job" in one ? one.job : ""}`).join();
    const isOwed = this.owed.get(hook)?.delete(what) === true;
    world.check(isOwed, `C6: the hook ${hook} makes a job too many for ${what}`);
    counts.hookJobs++;
  }

  #hookChanged({ name, change }: Entry & { kind: "hookChanged" }): void {
    if (change.kind === "set") {
      this.#hooks.set(name, change.settings);
      this.owed.set(name, this.owed.get(name) ?? new Set());
    } else if (change.kind === "paused") this.#pausedHooks.add(name);
    else this.#pausedHooks.delete(name);
    if (change.kind !== "removed") return;
    this.#hooks.delete(name);
    this.owed.delete(name);
  }

  effect(effect: Effect): void {
    this.steps.effect(effect);
    this.#apps.undos?.checker.effect(effect);
    if (effect.kind !== "jobEnded" || this.#ofHooks.has(effect.job)) return;
    const { jobs, numbers } = this.#apps.world.checker;
    const { id, spec, ended } = this.#job(effect.job);
    const parent = spec.childOf && jobs.get(numbers.get(spec.childOf.job) ?? 0);
    if (parent && parent.ended !== "succeeded") return;
    for (const [name, { on, tasks }] of this.#hooks) {
      const isOfTask = (one: string) =>
        one === spec.task || (ended === "failed" && undoName(one) === spec.task);
      const isMeant = tasks.length === 0 || tasks.some(isOfTask);
      if (isMeant && on.some((type) => type === `job.${ended}`))
        this.owed.get(name)?.add(`job.${ended} ${id}`);
    }
  }

  committed(): void {
    const { checker } = this.#apps.world;
    const { shadow } = checker;
    this.steps.committed();
    this.#apps.topics?.committed();
    if (shadow.index % snapshotEvery !== 0) return;
    const copy = decodeState(structuredClone(encodeState(shadow)));
    const same = digestOf(copy) === checker.digest() && copy.bytes === shadow.bytes;
    this.#apps.world.check(same, `same state: the snapshot at ${shadow.index} is of another state`);
    checker.sound(copy, `the snapshot at ${shadow.index}`);
  }

  #job(number: number): Job {
    const { world } = this.#apps;
    return world.checker.shadow.jobs.get(number) ?? world.fail(`job ${number} is gone`);
  }
}
