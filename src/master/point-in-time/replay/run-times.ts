// Reads from the history how long each attempt took, and how it ended (X21).
//
// An attempt's run time is how long it held its slot: from when the core made it active until its report. That includes
// the messages, the start of its process and the fetching of its data, but not its time in a wait queue. Attempts that
// were sent ahead are reported in bulk, so only the sum of their times is known. Each of those is given the run time of
// its code, plus its job's average overhead.

import { workerOf } from "../../../core/columns.ts";
import type { Effect } from "../../../core/effect.ts";
import { isChildWait } from "../../../core/flows/flow.ts";
import type { Entry } from "../../../core/entry.ts";
import { present } from "../../../core/invariants.ts";
import type { Job, State } from "../../../core/state.ts";
import { endReason, endReasons } from "../../../protocol/model.ts";
import { decodeOutcomes, storedBit } from "../../../protocol/outcome-block.ts";
import { averageMs, noSteps, type JobLoad, type Load, type Run, type ChildAction } from "./load.ts";
import { Slots, type Attempt } from "./slots.ts";
import { Trace } from "./traces.ts";

interface End {
  readonly job: Job;
  readonly task: number;
  readonly worker: number;
  readonly code: number;
  readonly micros: number;
  /** Undefined if the outcome is that of an attempt whose worker was lost. */
  readonly attempt: Attempt | undefined;
}

/** What is known about the tasks of one job until the span has been read. */
interface Open {
  readonly traces: Map<number, Trace>;
  /** Task → how long an attempt had run when it was interrupted. */
  readonly ranMs: Map<number, number>;
  /** The runs that were sent ahead, and the sum of their overhead. */
  readonly ahead: Run[];
  aheadOverheadMs: number;
}

export class RunTimes {
  /** Worker id → the time for which attempts held its slots. */
  readonly work = new Map<string, number>();
  /** Totals for the attempts that began and ended in the span: their time on slots, and the part in which their code ran. */
  readonly totals = { attempts: 0, failures: 0, slotMs: 0, codeMs: 0 };
  readonly #state: State;
  readonly #load: Load;
  readonly #since: number;
  readonly #slots: Slots;
  readonly #open = new Map<JobLoad, Open>();
  readonly #cancelTimes = new WeakMap<Attempt, number>();
  #cancels = 0;
  #ends: End[] = [];

  constructor(state: State, load: Load) {
    this.#state = state;
    this.#load = load;
    this.#since = state.time;
    this.#slots = new Slots(state);
    for (const { job, task, assignedTime } of this.#slots.adopt()) {
      for (const number of job.flow?.families.get(task)?.waits ?? []) {
        if (!isChildWait(number)) continue;
        this.#step("wait", { job: job.number, task, child: number }, assignedTime);
      }
    }
  }

  /** Call it before the entry is applied. */
  entry(entry: Entry, time: number): void {
    if (entry.kind === "outcomes") {
      const { count, tasks, attempts, codes, micros } = decodeOutcomes(entry.block);
      for (let i = 0; i < count; i++) {
        const at = { job: entry.job, worker: entry.worker, task: tasks[i] ?? 0 };
        this.#ended(at, { code: codes[i] ?? 0, micros: micros[i] ?? 0 }, time, attempts[i]);
      }
    } else if (entry.kind === "attemptFailed") {
      this.#ended(entry, { code: entry.reason, micros: entry.micros }, time);
    } else if (entry.kind === "memberEnded") {
      this.#ended({ ...entry, worker: this.#workerOf(entry) }, entry, time);
    } else if (entry.kind === "roundEnded") {
      const { verdict } = entry;
      if (verdict.kind === "again" && verdict.blamed === null) this.#dropRound(entry.job, time);
    } else if (entry.kind === "childAdded") this.#step("submit", entry, time);
    else if (entry.kind === "lent" && isChildWait(entry.child)) this.#step("wait", entry, time);
    else for (const attempt of this.#takenBy(entry)) this.#interrupt(attempt, time);
  }

  /** The attempts that an entry ends from outside. */
  #takenBy(entry: Entry): Attempt[] {
    if (entry.kind === "workerLost") return this.#slots.all(entry.worker);
    if (entry.kind !== "released" && entry.kind !== "unassigned") return [];
    const tasks =
      entry.kind === "released"
        ? entry.tasks
        : Array.from({ length: entry.count }, (_, i) => entry.first + i);
    const { job, worker } = entry;
    return tasks.flatMap((task) => this.#slots.find({ job, worker, task }) ?? []);
  }

  batch(effects: readonly Effect[]): void {
    const { time, jobs, jobNumbers } = this.#state;
    this.#keepEnds(time);
    for (const effect of effects) {
      if (effect.kind === "start") this.#slots.assigned(effect);
      const cancelled =
        effect.kind === "cancel" && this.#slots.find({ ...effect, task: effect.first });
      if (cancelled) this.#cancelTimes.set(cancelled, time);
      const child = effect.kind === "jobEnded" ? jobs.get(effect.job) : undefined;
      const above = child?.spec.childOf;
      const parent = above && jobs.get(jobNumbers.get(above.job) ?? 0);
      if (parent) this.#openOf(parent)?.traces.get(above.task)?.childEnded(child.id, time);
    }
    this.#slots.startAll(time);
  }

  #workerOf({ job, task }: { readonly job: number; readonly task: number }): number {
    return workerOf(present(this.#state.jobs.get(job), `job ${job}`).tasks, task);
  }

  #ended(
    at: { readonly job: number; readonly task: number; readonly worker: number },
    said: { readonly code: number; readonly micros: number },
    time: number,
    number?: number,
  ): void {
    const job = present(this.#state.jobs.get(at.job), `job ${at.job}`);
    const found = this.#slots.find(at);
    const attempt = number === undefined || found?.number === number ? found : undefined;
    const code = said.code & ~storedBit;
    if (isInterruption(code)) return attempt && this.#interrupt(attempt, time);
    if (attempt) this.#slots.remove(attempt);
    this.#ends.push({ job, task: at.task, worker: at.worker, code, micros: said.micros, attempt });
  }

  #interrupt(attempt: Attempt, time: number): void {
    const { job, task, worker, startedTime } = attempt;
    this.#slots.remove(attempt);
    const open = this.#openOf(job);
    if (!open || startedTime === undefined) return;
    const cancelTime = this.#cancelTimes.get(attempt);
    if (cancelTime !== undefined) {
      this.#load.cancelMs += (time - cancelTime - this.#load.cancelMs) / ++this.#cancels;
    }
    open.ranMs.set(task, Math.max(open.ranMs.get(task) ?? 0, time - startedTime));
    if (!open.traces.has(task)) this.#addWork(worker, time - Math.max(startedTime, this.#since));
  }

  #step(
    kind: ChildAction["kind"],
    at: { job: number; task: number; child: number },
    time: number,
  ): void {
    const attempt = this.#slots.find({ ...at, worker: this.#workerOf(at) });
    const child = this.#state.jobs.get(at.child);
    const traces = attempt && this.#openOf(attempt.job)?.traces;
    if (!attempt || !child || !traces) return;
    const { startedTime = time } = this.#slots.start(attempt, time);
    const trace = traces.get(at.task) ?? new Trace(startedTime);
    traces.set(at.task, trace);
    trace.step(kind, child.id, startedTime, time);
  }

  #keepEnds(time: number): void {
    const lineOf = ({ job, worker }: End) => `${job.number} ${worker}`;
    const waited = this.#ends.filter(
      ({ attempt: one }) => !one || one.startedTime !== one.assignedTime,
    );
    // The time of an attempt that started immediately includes the attempts queued behind it, if they are reported
    // together.
    const inBulk = new Set(waited.map(lineOf));
    for (const end of this.#ends) this.#keep(end, time, inBulk.size > 0 && inBulk.has(lineOf(end)));
    this.#ends = [];
  }

  #keep({ job, task, worker, code, micros, attempt }: End, time: number, inBulk: boolean): void {
    const [load, open] = [this.#load.jobs.get(job.id), this.#openOf(job)];
    if (!load || !open) return;
    const startedTime = attempt?.startedTime ?? time;
    const [slotMs, codeMs] = [time - startedTime, micros / 1_000];
    const trace = open.traces.get(task);
    const { awaits, ms } = trace?.delay(startedTime, time) ?? { awaits: 0, ms: slotMs };
    const steps = trace?.steps ?? noSteps;
    const run: Run = { awaits, ms, overheadMs: slotMs - codeMs, code, steps, next: undefined };
    append(load, task, run);
    open.traces.delete(task);
    open.ranMs.delete(task);
    this.#addWork(worker, Math.min(ms, time - this.#since));
    this.totals.attempts++;
    if (code !== endReasons.succeeded.code) this.totals.failures++;
    if (trace) return;
    if (!attempt) return void Object.assign(run, { ms: codeMs, overheadMs: 0 });
    const earlierMs = Math.max(0, this.#since - startedTime);
    if (earlierMs === 0) {
      this.totals.slotMs += slotMs;
      this.totals.codeMs += codeMs;
    }
    if (!inBulk) return;
    // An attempt that began before the span contributes only its time within the span. It may have been queued before
    // that.
    run.ms = earlierMs > 0 ? Math.min(slotMs, earlierMs + codeMs) : codeMs;
    run.overheadMs = run.ms - codeMs;
    open.ahead.push(run);
    open.aheadOverheadMs += slotMs - run.ms;
  }

  /** When a worker is lost, the other members of a gang fail, too. Those failures are not their own (R7). */
  #dropRound(number: number, time: number): void {
    this.#keepEnds(time);
    const job = this.#state.jobs.get(number);
    const runs = job && this.#load.jobs.get(job.id)?.runs;
    for (const { task, code } of job?.gang?.ends ?? []) {
      if (!runs || isInterruption(code & ~storedBit)) continue;
      let before = runs[task];
      while (before?.next?.next) before = before.next;
      if (before?.next) before.next = undefined;
      else runs[task] = undefined;
    }
  }

  /** Completes the load when the whole span has been read. */
  finish(time: number): void {
    for (const attempt of this.#slots.all()) this.#interrupt(attempt, time);
    for (const { ahead, aheadOverheadMs } of this.#open.values()) {
      const overheadMs = aheadOverheadMs / ahead.length;
      for (const run of ahead) {
        run.overheadMs += overheadMs;
        run.ms = Math.max(0, run.ms + overheadMs);
      }
    }
    setAverages(this.#load);
    for (const [job, { ranMs, traces }] of this.#open) {
      for (const [task, ms] of ranMs) {
        const average = averageMs(this.#load, job.id, job.spec.task);
        append(job, task, unfinishedRun(ms, average, traces.get(task)));
      }
    }
  }

  #openOf({ id }: Job): Open | undefined {
    const job = this.#load.jobs.get(id);
    if (!job) return undefined;
    let open = this.#open.get(job);
    if (open) return open;
    open = { traces: new Map(), ranMs: new Map(), ahead: [], aheadOverheadMs: 0 };
    this.#open.set(job, open);
    return open;
  }

  #addWork(worker: number, ms: number): void {
    const id = this.#state.workers.get(worker)?.info.id ?? "";
    this.work.set(id, (this.work.get(id) ?? 0) + ms);
  }
}

const { workerLost, givenBack, drained, slotDied, evicted } = endReasons;

/** Whether something outside the task ended the attempt. A replay decides that again. */
function isInterruption(code: number): boolean {
  const reason = endReason(code);
  return (
    reason.state === "cancelled" ||
    [workerLost, givenBack, drained, slotDied, evicted].includes(reason)
  );
}

function append({ runs }: JobLoad, task: number, run: Run): void {
  let last = runs[task];
  while (last?.next) last = last.next;
  if (last) last.next = run;
  else runs[task] = run;
}

function setAverages({ jobs, averages }: Load): void {
  const sums = new Map<string, { ms: number; count: number }>();
  for (const job of jobs.values()) {
    const own = { ms: 0, count: 0 };
    // Unlike a loop over all numbers, this skips the tasks that ended before the span.
    job.runs.forEach((first) => {
      for (let run = first; run; run = run.next) {
        if (run.code !== endReasons.succeeded.code) continue;
        own.ms += run.steps.reduce((sum, { ms }) => sum + ms, run.ms);
        own.count++;
      }
    });
    if (own.count === 0) continue;
    job.averageMs = own.ms / own.count;
    for (const name of [job.spec.task, ""]) {
      const { ms = 0, count = 0 } = sums.get(name) ?? {};
      sums.set(name, { ms: ms + own.ms, count: count + own.count });
    }
  }
  for (const [name, { ms, count }] of sums) averages.set(name, ms / count);
}

/** A task that never ended takes its average, but at least a little longer than it is known to have run. */
function unfinishedRun(ranMs: number, average: number, trace: Trace | undefined): Run {
  const ms = trace ? average : Math.max(average, 1.1 * ranMs);
  const { steps = noSteps, awaited: awaits = 0 } = trace ?? {};
  return { awaits, ms, overheadMs: 0, code: endReasons.succeeded.code, steps, next: undefined };
}
