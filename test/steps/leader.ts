// The real core under virtual time, with one worker. In place of the API and the archive, it keeps records and results
// in memory, and retries a job with the core's own choice of records.

import { workerOf } from "../../src/core/columns.ts";
import { lines, plainSpec } from "../../src/core/cluster.fixture.ts";
import type { Effect } from "../../src/core/effect.ts";
import type { AttemptName } from "../../src/core/flows/flow.ts";
import type { ReportRequest } from "../../src/core/jobs/report.ts";
import type { AnswerOf, Request } from "../../src/core/machine.ts";
import { isParked } from "../../src/core/parking/parking.ts";
import { recordsForRetry } from "../../src/core/steps/copy.ts";
import { StepCluster } from "../../src/core/steps/steps.fixture.ts";
import { nextTimerAt } from "../../src/core/timers.ts";
import { suspensionIn } from "../../src/protocol/apps/suspension.ts";
import { endReason, endReasons, stepsLabel } from "../../src/protocol/model.ts";
import { stepLabel, type StepRecord } from "../../src/protocol/model/steps.ts";
import type { JobSpec } from "../../src/protocol/model.ts";
import { decodeOutcomes, encodeOutcomes, outcomeItem } from "../../src/protocol/outcome-block.ts";
import type { VirtualClock } from "./clock.ts";
import { attempts, type Child } from "./programs.ts";

/** A task, through all retries of its job. */
export interface Work extends Child {
  /** Its keys are derived from this. */
  readonly seed: string;
  /** Those of its latest job. */
  records: StepRecord[];
  hasStarted: boolean;
  /** Its latest job is the retry of another. */
  isRetried?: boolean;
  undos?: number;
  /** JSON, once it has succeeded. */
  result?: string;
  failure?: string;
}

export interface LeaderEvents {
  start(attempt: AttemptName, failures: number): void;
  cancel(attempt: AttemptName): void;
  ended(job: number): void;
}

const spec: JobSpec = {
  ...plainSpec,
  needs: { amounts: { cpu: 1 }, required: {}, preferred: {} },
  retry: { attempts, backoffMs: 100, backoffMaxMs: 1_000, finalErrors: [] },
};

export class Leader {
  readonly cluster = new StepCluster();
  /** What the leader has recorded, for people. */
  readonly trace: string[] = [];
  /** The provisional suspensions that it has ended early. */
  wakes = 0;
  readonly #clock: VirtualClock;
  readonly #events: LeaderEvents;
  readonly #worker: number;
  readonly #spec: JobSpec;
  /** By job, its tasks. */
  readonly #tasks = new Map<number, readonly Work[]>();
  /** By the id of an invoked job, all tasks of its invoke, also those that an earlier run has finished. */
  readonly #invoked = new Map<string, readonly Work[]>();
  #listeners: (() => void)[] = [];
  #cancelTimer = () => {};
  #ids = 0;

  constructor(clock: VirtualClock, events: LeaderEvents, hasUndo: boolean) {
    this.#spec = hasUndo ? { ...spec, undo: true } : spec;
    this.#clock = clock;
    this.#events = events;
    const labels = { [stepsLabel.name]: stepsLabel.value };
    this.#worker = this.cluster.worker("w", { cpu: 1_000_000 }, { labels });
  }

  workOf({ job, task }: Pick<AttemptName, "job" | "task">): Work | undefined {
    return this.#tasks.get(job)?.[task];
  }

  get works(): Work[] {
    return [...new Set([...this.#tasks.values()].flat())];
  }

  /** The task that an attempt undoes, if any. */
  undoneBy({ job }: AttemptName): Work | undefined {
    const { undoOf } = this.cluster.job(job).spec;
    const number = undoOf && this.cluster.state.jobNumbers.get(undoOf.job);
    return undoOf && this.workOf({ job: number ?? 0, task: undoOf.task });
  }

  invoked(child: string): readonly Work[] {
    return this.#invoked.get(child) ?? [];
  }

  /** Resolves at the next record of any task. */
  changed(): Promise<void> {
    return new Promise((resolve) => this.#listeners.push(resolve));
  }

  ask<R extends Request>(request: R): AnswerOf<R> {
    const { cluster } = this;
    const offset = 1_000;
    cluster.time = this.#clock.now + offset;
    const answer = cluster.ask(request);
    for (const effect of cluster.effects) this.#perform(effect);
    const at = nextTimerAt(cluster.state.timers);
    this.#cancelTimer();
    const turn = () => void this.ask({ kind: "freePayloads", hashes: [] });
    if (at < Number.MAX_SAFE_INTEGER)
      this.#cancelTimer = this.#clock.after(at - cluster.time, turn);
    return answer;
  }

  /** Submits the tasks that have not succeeded, each with what it keeps of its records. */
  submit(all: readonly Work[], more: Partial<JobSpec> = {}, parent?: AttemptName): number {
    const id = (++this.#ids).toString(16).padStart(16, "0");
    const tasks = all.filter(({ result }) => result === undefined);
    const steps = tasks.map((work, at) => ({
      at,
      records: recordsForRetry(work.records),
      payloads: [],
    }));
    for (const work of tasks) work.isRetried = work.hasStarted;
    const next = this.cluster.state.nextJob;
    this.#tasks.set(next, tasks);
    const before = tasks.map((work) => work.records.splice(0));
    this.#invoked.set(id, all);
    const part = {
      ...lines(tasks.length),
      steps: steps.filter(({ records }) => records.length > 0),
    };
    const inherits = { queue: true, priority: true };
    const answer = this.ask({
      kind: "submit",
      id,
      spec: { ...this.#spec, ...more },
      open: false,
      key: null,
      parts: tasks.length > 0 ? [part] : [],
      archived: new Map(),
      strictQueues: false,
      parent: parent && { ...parent, body: "", inherits, outlive: false, waits: false },
    });
    if (!answer.ok || !answer.isNew) {
      this.#tasks.delete(next);
      for (const [i, work] of tasks.entries()) work.records = before[i] ?? [];
    }
    if (!answer.ok) throw Object.assign(new Error(answer.message), { code: answer.code });
    return answer.job;
  }

  /** Returns the child's id. If an earlier run of the parent has had one, the new child continues that. */
  invoke(parent: AttemptName, name: string, children: readonly Child[]): string {
    const own = this.workOf(parent);
    const prior = own?.records.findLast((one) => one.type === "invoked" && one.name === name);
    const seed = `${own?.seed} ${name}`;
    const fresh = children.map((child, i) => ({
      ...child,
      seed: `${seed} ${i}`,
      records: [],
      hasStarted: false,
    }));
    const more = { labels: { [stepLabel]: name }, origin: { seed } };
    return this.cluster.job(this.submit(prior ? this.invoked(prior.value) : fresh, more, parent))
      .id;
  }

  /** Whether the task is parked, as it must be from its refusal until it is released or cancelled. */
  isParked({ job, task }: AttemptName): boolean {
    const found = this.cluster.state.jobs.get(job);
    return found !== undefined && isParked(found, task);
  }

  /** Whether every attempt of an ended job is over, so that the job can be retried. */
  get isReleased(): boolean {
    return [...this.cluster.state.jobs.values()].every(({ tasks }) => tasks.terminating === 0);
  }

  report(more: Partial<Pick<ReportRequest, "blocks" | "followUps">>): void {
    const { info, reports } = this.cluster.workerOf(this.#worker);
    const from = { worker: this.#worker, incarnation: info.incarnation, n: reports + 1 };
    this.ask({ kind: "report", ...from, blocks: [], returned: [], ...more });
  }

  end({ job, task, attempt }: AttemptName, code: number, json: string): void {
    const value = Buffer.from(json);
    this.say(
      { job, task },
      `attempt ${attempt} ends: ${endReason(code).name} ${json.slice(0, 600)}`,
    );
    const bytes = encodeOutcomes([{ task, attempt, code, micros: 1e7, logBytes: 0, value }]);
    const suspensions =
      code === endReasons.suspended.code ? [{ task, attempt, ...suspensionIn(value) }] : [];
    this.report({ blocks: [{ job, bytes, suspensions }] });
  }

  say({ job, task }: Pick<AttemptName, "job" | "task">, text: string): void {
    this.trace.push(`${this.#clock.now} ${job}/${task} ${text}`);
  }

  #perform(effect: Effect): void {
    if (effect.kind === "steps") {
      const work = this.workOf(effect);
      if (work) work.records = [...work.records.slice(0, effect.first - 1), ...effect.records];
      for (const { type, name, value, call } of effect.records) {
        this.say(effect, `${type} "${name}" ${value.slice(0, 20)} ${JSON.stringify(call) ?? ""}`);
        if (type === "woken") this.wakes++;
      }
      for (const listener of this.#listeners.splice(0)) listener();
    } else if (effect.kind === "start" || effect.kind === "cancel") {
      const { job, first, count, attempt } = effect;
      for (let task = first; task < first + count; task++)
        this.#order(effect.kind, { job, task, attempt });
    } else if (effect.kind === "outcomes") this.#noteOutcomes(effect.job, effect.block);
    else if (effect.kind === "jobEnded") this.#clock.after(1, () => this.#events.ended(effect.job));
  }

  #order(kind: "start" | "cancel", name: AttemptName): void {
    const { tasks } = this.cluster.job(name.job);
    const failures = tasks.run?.failures[name.task] ?? 0;
    if (workerOf(tasks, name.task) !== this.#worker) return;
    this.#clock.after(2, () =>
      kind === "start" ? this.#events.start(name, failures) : this.#events.cancel(name),
    );
  }

  #noteOutcomes(job: number, block: Uint8Array): void {
    const columns = decodeOutcomes(block);
    for (let i = 0; i < columns.count; i++) {
      const { task, code, value } = outcomeItem(columns, i);
      const work = this.workOf({ job, task });
      if (work) work[code === 0 ? "result" : "failure"] = Buffer.from(value).toString();
    }
  }
}
