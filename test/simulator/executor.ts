// Slots in virtual time. A task's input describes its behavior (see `SimInput`), so its result depends only
// on the job, the task and the attempt.

import { endReasons, unstartedCode } from "../../src/protocol/model.ts";
import type { Manifest } from "../../src/protocol/model/apps.ts";
import type { JobDescriptor } from "../../src/protocol/messages.ts";
import type {
  Executor,
  Slot,
  SlotAttempt,
  SlotHandlers,
  SlotOutcome,
} from "../../src/worker/slots/executor.ts";
import type { WorkerBlobs } from "./data/worker-blobs.ts";
import type { HostProcess } from "./hosted/process.ts";
import type { Process } from "./process.ts";
import { SimReplica } from "./services/replica.ts";
import { SimSharedSlot } from "./sharing/slot.ts";
import type { WorkerPlan } from "./worker-plan.ts";
import type { World } from "./world.ts";
import type { FollowUp } from "../../src/protocol/model/steps.ts";

export interface SimInput {
  readonly n: number;
  readonly run: number;
  /** The number of attempts that fail before one succeeds. */
  readonly fail?: number;
  readonly final?: boolean;
  /** The task kills its worker. */
  readonly kill?: boolean;
  /** The hashes of a file in the input, and of a file in the result. */
  readonly reads?: string | undefined;
  readonly makes?: string | undefined;
  /** The task is a parent, and this is the seed of what it does before it runs for `run`. */
  readonly tree?: string;
  /** The seed of the steps of a named job. Those of an invoked child are fewer. */
  readonly flow?: string;
  readonly isChild?: boolean;
}

const text = new TextEncoder();

export function inputLine(input: SimInput): string {
  return `${JSON.stringify(input)}\n`;
}

/** The result that a client must find. */
export function resultOf(job: string, task: number, input: SimInput): string {
  return JSON.stringify({ job, task, n: input.n, square: input.n * input.n, file: input.makes });
}

export class SimExecutor implements Executor {
  readonly slots = new Set<SimSlot | SimReplica>();
  /** The groups of shared attempts of which one has slept here. */
  readonly sleptGroups = new Set<string>();
  readonly world: World;
  readonly process: Process;
  readonly plan: WorkerPlan;
  readonly data: WorkerBlobs | undefined;
  onFollowUp: (followUp: FollowUp) => void = () => {};
  onLoadChanged: () => void = () => {};
  /** Set if the worker is hosted. */
  host: HostProcess | undefined;

  constructor(world: World, process: Process, plan: WorkerPlan, data?: WorkerBlobs) {
    this.data = data;
    this.world = world;
    this.process = process;
    this.plan = plan;
  }

  start(job: JobDescriptor, id: number, handlers: SlotHandlers): Slot {
    const { services, work, sharing } = this.world;
    const startInner = (own: JobDescriptor, ownHandlers: SlotHandlers) => {
      const inner = new SimSlot(this, own, id, ownHandlers);
      this.slots.add(inner);
      return inner;
    };
    const shared = { id, process: this.process, handlers, startInner };
    if (this.host) return this.host.startSlot(shared);
    if (sharing && job.perSlot !== undefined) return new SimSharedSlot(sharing, shared);
    if (work) this.checkAmounts(job);
    const slot =
      services && job.serves
        ? new SimReplica(services, this, { job, id, handlers })
        : new SimSlot(this, job, id, handlers);
    this.slots.add(slot);
    return slot;
  }

  kill(): void {
    for (const slot of this.slots) slot.vanish();
    this.slots.clear();
  }

  /**
   * The tasks that actually run must fit in the worker's resources. One that has woken may overfill the worker,
   * so it counts only against a job that gets a new slot (F5).
   */
  checkAmounts(starting?: JobDescriptor): void {
    const used = new Map(Object.entries(starting?.needs.amounts ?? {}));
    const awake = new Map<string, number>();
    for (const slot of this.slots) {
      if (!slot.running) continue;
      const lends = slot instanceof SimSlot && (starting ? slot.isAsleep : slot.hasSlept);
      const { perSlot } = slot.job;
      if (perSlot !== undefined && !lends) {
        const group = groupOf(slot.job);
        // Others may join the slot that a woken attempt has overdrawn.
        if (!starting && this.sleptGroups.has(group)) continue;
        const before = awake.get(group) ?? 0;
        awake.set(group, before + 1);
        // Only the first attempt of each booked slot counts (H2).
        if (before % perSlot > 0) continue;
      }
      for (const [name, amount] of Object.entries(slot.job.needs.amounts)) {
        if (lends && (name === "cpu" || name === "memory")) continue;
        used.set(name, (used.get(name) ?? 0) + amount);
      }
    }
    for (const [name, amount] of used) {
      if (starting && !(name in starting.needs.amounts)) continue;
      const total = this.plan.amounts[name] ?? 0;
      this.world.check(
        amount <= total,
        `capacity: ${this.plan.id} runs ${amount} of ${total} ${name}`,
      );
    }
  }
}

interface Running extends SlotAttempt {
  readonly given: SlotAttempt;
  readonly startedAt: number;
  cancelCode?: number;
  releaseInput?: () => void;
}

export class SimSlot implements Slot {
  readonly id: number;
  readonly pid = undefined;
  /** The job that the slot was started for, and then that of the attempt that began last. */
  job: JobDescriptor;
  running: Running | undefined;
  isAsleep = false;
  /** An attempt has slept since the slot was last idle. */
  hasSlept = false;
  #queue: SlotAttempt[] = [];
  #done: SlotOutcome[] = [];
  /** The attempts whose results wait for their copies, each with the function that gives up. */
  readonly #copying = new Map<SlotAttempt, () => void>();
  #ready = false;
  #alive = true;
  #stopping = false;
  #noticedAt = Number.NEGATIVE_INFINITY;
  #cancelEnd = () => {};
  #flushing = false;
  readonly #executor: SimExecutor;
  readonly #handlers: SlotHandlers;
  /** The version of the app that it has loaded. */
  readonly #loaded: Manifest | undefined;

  constructor(executor: SimExecutor, job: JobDescriptor, id: number, handlers: SlotHandlers) {
    this.#executor = executor;
    this.job = job;
    this.id = id;
    this.#handlers = handlers;
    this.#loaded = executor.host?.manifest ?? executor.world.apps?.installed.get(executor.plan.id);
    // The attempts of a shared slot each run in a slot like this, whose process is there already.
    this.#ready = job.perSlot !== undefined;
    if (this.#ready) return;
    this.#soon(executor.world.random.slots.float() * 30, "ready", () => {
      if (this.#stopping) return;
      this.#ready = true;
      handlers.onReady();
    });
  }

  give(attempts: readonly SlotAttempt[]): void {
    this.#check(this.#alive && this.#ready, "a slot that is not ready is given work");
    const fits = attempts.every(({ job }) => processOf(job) === processOf(this.job));
    this.#check(fits, "a slot is given a job with other code or needs");
    if (this.#isIdle) this.hasSlept = false;
    this.#queue.push(...attempts);
    this.#soon(0, "begins", () => this.#begin());
  }

  drop(): void {
    const asked = new Set(this.#queue);
    this.#soon(0.3, "drops", () => {
      const dropped = this.#queue.filter((one) => asked.has(one));
      this.#queue = this.#queue.filter((one) => !asked.has(one));
      this.#flush();
      this.#handlers.onDropped(dropped);
    });
  }

  cancel(given: SlotAttempt, code: number, graceMs: number): void {
    this.#soon(0.3, "cancels", () => {
      if (this.running?.given === given) {
        this.running.cancelCode = code;
        const obeys = this.#executor.world.random.slots.chance(0.7);
        const wait = obeys ? Math.min(graceMs, 5) : graceMs;
        this.#cancelEnd();
        this.#cancelEnd = this.#executor.process.clock.after(wait, () => this.#end(code));
        return;
      }
      const isCopying = this.#copying.has(given);
      if (isCopying && code !== endReasons.drained.code) return this.#giveUp(given, code);
      const at = this.#queue.indexOf(given);
      if (at < 0) return;
      this.#queue.splice(at, 1);
      this.#report(given, unstartedCode(code), 0, `"cancelled"`);
    });
  }

  sleep(_given: SlotAttempt, on: boolean): void {
    this.isAsleep = on;
    this.hasSlept ||= on;
    if (this.job.perSlot !== undefined) this.#executor.sleptGroups.add(groupOf(this.job));
  }

  stop(force: boolean): void {
    this.#stopping = true;
    this.#soon(0.3, "stops", () => {
      if (force || (!this.running && this.#queue.length + this.#copying.size === 0))
        this.crash("stopped");
    });
  }

  /** Kills the slot: the running attempt crashes, and the queued ones are returned. */
  crash(reason: string): void {
    if (!this.#alive) return;
    if (this.running) {
      const { given, cancelCode } = this.running;
      this.#report(given, cancelCode ?? endReasons.crashed.code, 1, `"crashed"`);
      this.running.releaseInput?.();
      this.running = undefined;
    }
    for (const copying of this.#copying.keys()) this.#giveUp(copying, endReasons.crashed.code);
    this.#flush();
    this.#cancelEnd();
    this.#alive = false;
    this.#executor.slots.delete(this);
    if (this.#queue.length > 0) this.#handlers.onDropped(this.#queue.splice(0));
    this.#handlers.onExit(reason);
  }

  /** Ends the slot silently, because its worker is dead. */
  vanish(): void {
    this.#alive = false;
  }

  /** Ends the slot silently, as a part of a shared one. */
  discard(): void {
    const { job, running } = this;
    const { checker } = this.#executor.world;
    if (running) checker.ended(job.number, running.task, running.attempt, endReasons.slotDied.code);
    this.vanish();
    this.#executor.slots.delete(this);
  }

  get #isIdle(): boolean {
    return !this.running && this.#queue.length + this.#done.length === 0;
  }

  #soon(ms: number, label: string, fire: () => void): void {
    this.#executor.process.later(ms, `slot ${label}`, () => {
      if (this.#alive) fire();
    });
  }

  #begin(): void {
    if (this.running || !this.#alive) return;
    const next = this.#queue.shift();
    if (!next) return;
    const { world, process, plan } = this.#executor;
    const input = JSON.parse(new TextDecoder().decode(next.input)) as SimInput;
    this.job = next.job;
    this.running = { ...next, given: next, startedAt: process.clock.now() };
    world.checker.began(this.#executor.host?.id ?? plan.id, this.job, next, input);
    this.#executor.checkAmounts();
    if (process.clock.now() - this.#noticedAt >= 50) {
      this.#noticedAt = process.clock.now();
      this.#handlers.onStarted(next);
    }
    if (world.builds?.fails(this.job, plan.id)) {
      this.#cancelEnd = process.clock.after(input.run, () =>
        this.#end(endReasons.noEnvironment.code),
      );
      return;
    }
    if (input.kill) {
      process.later(5, "killed by its task", () => world.killWorker(plan.id));
      return;
    }
    const { running } = this;
    const { data } = this.#executor;
    if (this.job.code.kind === "app") return this.#runFlow(running, input);
    if (input.tree !== undefined) return this.#runParent(running, input.tree, input);
    if (running.round) return this.#runMember(running, running.round.hosts.length, input);
    if (!data || input.reads === undefined) return this.#run(next, input);
    running.releaseInput = data.read(input.reads, (isHere) =>
      this.#soon(0.3, "has its input", () => {
        if (this.running !== running || running.cancelCode !== undefined) return;
        if (isHere) this.#run(next, input);
        else this.#end(endReasons.noInput.code);
      }),
    );
  }

  #runFlow(running: Running, input: SimInput): void {
    const { world, process, plan } = this.#executor;
    world.apps?.runFlow(this.#loaded, {
      given: running.given,
      input,
      node: plan.id,
      process,
      code: this.#loaded?.version ?? "",
      followUp: (followUp) => this.#executor.onFollowUp(followUp),
      loadChanged: () => this.#executor.onLoadChanged(),
      isRunning: () => this.#alive && this.running === running,
      done: (code, said) => void (running.cancelCode === undefined && this.#end(code, said)),
    });
  }

  #runParent(running: Running, tree: string, input: SimInput): void {
    const { world, process, plan } = this.#executor;
    const { task, attempt } = running;
    const { runMs } = this.job.timeouts;
    const timeOut = () => this.#end(endReasons.runTimeout.code);
    this.#cancelEnd = runMs > 0 ? process.clock.after(runMs, timeOut) : () => {};
    world.work?.runParent({
      name: { job: this.job.number, task, attempt },
      tree,
      node: plan.id,
      process,
      isRunning: () => this.#alive && this.running === running,
      fails: codeOf(input, attempt) !== 0,
      done: (throws) => {
        if (running.cancelCode !== undefined) return;
        this.#cancelEnd();
        if (throws) this.#end(endReasons.error.code);
        else this.#run(running, input);
      },
    });
  }

  #runMember(running: Running, size: number, input: SimInput): void {
    const { world, process, plan } = this.#executor;
    const { task, attempt } = running;
    const unlessCancelled = (act: () => void) => () => {
      if (running.cancelCode !== undefined) return;
      this.#cancelEnd();
      act();
    };
    const member = {
      name: { job: this.job.number, task, attempt },
      node: plan.id,
      process,
      isRunning: () => this.#alive && this.running === running,
      run: unlessCancelled(() => this.#run(running, input)),
      fail: unlessCancelled(() => this.#end(endReasons.error.code)),
    };
    world.work?.gangs.meet(member, size);
  }

  #run(next: SlotAttempt, input: SimInput): void {
    const { process, world, plan } = this.#executor;
    const { runMs } = this.job.timeouts;
    const { running } = this;
    const isRunning = () => this.running === running && running?.cancelCode === undefined;
    const finish = () =>
      this.#soon(0, "resumes", () => isRunning() && this.#run(next, { ...input, run: 0 }));
    const hang = { job: this.job.id, task: next.task, finish };
    if (runMs === 0 && world.stalls?.hangs(plan.id, hang)) return;
    const late = runMs > 0 && input.run > runMs;
    const outgrows = world.memory?.outgrows(this.job, next.task, next.attempt);
    const own = outgrows ? endReasons.outOfMemory.code : codeOf(input, next.attempt);
    const code = late ? endReasons.runTimeout.code : own;
    if (world.work && code === 0) world.work.requiredMs += input.run / world.workers.length;
    this.#cancelEnd = process.clock.after(late ? runMs : input.run, () => this.#end(code));
  }

  #end(code: number, said?: string): void {
    const { running } = this;
    if (!running || !this.#alive) return;
    const input = JSON.parse(new TextDecoder().decode(running.input)) as SimInput;
    const { clock } = this.#executor.process;
    const micros = Math.max(1, Math.round((clock.now() - running.startedAt) * 1_000));
    const error =
      code === endReasons.noInput.code ? `{"hash":"${input.reads}"}` : `"failed ${code}"`;
    const value = code === 0 ? resultOf(this.job.id, running.task, input) : (said ?? error);
    this.running = undefined;
    running.releaseInput?.();
    if (code === 0 && input.makes !== undefined) this.#store(running, input.makes, micros, value);
    else this.#report(running.given, code, micros, value);
    this.#begin();
  }

  #store(running: Running, hash: string, micros: number, value: string): void {
    const { given, task, attempt } = running;
    const giveUp = this.#executor.data?.store(hash, this.job.scratch === true, () => {
      this.#copying.delete(given);
      const item = { task, attempt, code: 0, micros, logBytes: 0, value: text.encode(value) };
      this.#add({ ...item, given, payloads: [hash] });
      if (this.#stopping) this.stop(false);
    });
    if (giveUp) this.#copying.set(given, giveUp);
    this.#soon(0.1, "copies", () => {
      if (this.#copying.has(given)) this.#handlers.onCopying?.(given);
    });
  }

  #giveUp(copying: SlotAttempt, code: number): void {
    this.#copying.get(copying)?.();
    this.#copying.delete(copying);
    this.#report(copying, code, 1, `"not stored"`);
    if (this.#stopping) this.stop(false);
  }

  #report(given: SlotAttempt, code: number, micros: number, value: string): void {
    const { task, attempt } = given;
    this.#add({ given, task, attempt, code, micros, logBytes: 0, value: text.encode(value) });
  }

  #add(item: SlotOutcome): void {
    this.#executor.world.checker.ended(item.given.job.number, item.task, item.attempt, item.code);
    this.#done.push(item);
    if (this.#flushing) return;
    this.#flushing = true;
    this.#soon(this.#queue.length === 0 ? 0.1 : 3, "outcomes", () => this.#flush());
  }

  #flush(): void {
    this.#flushing = false;
    if (this.#done.length > 0) this.#handlers.onOutcomes(this.#done.splice(0));
  }

  #check(condition: boolean, what: string): void {
    this.#executor.world.check(condition, what);
  }
}

/** What a slot's process is bound to. */
function processOf({ code, needs }: JobDescriptor): string {
  const amounts = Object.entries(needs.amounts).map(String).toSorted();
  return `${code.kind === "function" ? code.bundle : code.kind} ${amounts.join()}`;
}

function groupOf(job: JobDescriptor): string {
  return `${processOf(job)} ${job.perSlot} ${job.depth}`;
}

function codeOf(input: SimInput, attempt: number): number {
  if (attempt > (input.fail ?? 0)) return 0;
  return input.final ? endReasons.finalError.code : endReasons.error.code;
}
