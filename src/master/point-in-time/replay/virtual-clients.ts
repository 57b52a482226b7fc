// Sends the jobs of a load to the core again, for people, programs, parents and schedules.

import { decide } from "../../../core/machine.ts";
import { isHeld } from "../../../core/flows/held.ts";
import type { Job, State } from "../../../core/state.ts";
import type { Turn } from "../../../core/turn.ts";
import type { AttemptName } from "../../../core/flows/flow.ts";
import type { JobId } from "../../../protocol/ids.ts";
import { Milestones, type ReplayScheduler } from "./agenda.ts";
import type { Arrival, JobChange, JobLoad, Load } from "./load.ts";

export class VirtualClients {
  readonly submitted = new Milestones();
  readonly ended = new Milestones();
  readonly #state: State;
  readonly #load: Load;
  readonly #agenda: ReplayScheduler;
  /** How each job ended. A job may have left the state before a job that depends on it is submitted. */
  readonly #ends = new Map<JobId, string>();
  /** "job/task" → the number of the task's manual retries. */
  readonly #retried = new Map<string, number>();

  constructor(state: State, load: Load, agenda: ReplayScheduler) {
    this.#state = state;
    this.#load = load;
    this.#agenda = agenda;
    for (const job of state.jobs.values()) {
      if (job.ended !== "") this.jobEnded(job);
      else this.#created(job.id, job.createdTime);
      if (job.flow?.held) this.held({ job: job.number, first: 0, count: job.tasks.count });
    }
  }

  /** Plans the submit of a job that a person or a program sent. */
  expect(job: JobLoad): void {
    const { follows, spec } = job;
    if (job.isFired) return;
    // A program can name a job only when it has its id.
    const named = spec.after.map((one) => one.job).filter((id) => this.#load.jobs.has(id));
    const sendAt = (time: number) =>
      this.submitted.after(named, () => this.#agenda.at(time, (turn) => this.submit(turn, job)));
    if (!follows) return sendAt(job.createdTime);
    this[follows.what].after(follows.jobs, (time) => sendAt(time + follows.pauseMs));
  }

  submit(turn: Turn, { id, spec, isDoomed }: JobLoad, from?: AttemptName): void {
    // An earlier attempt of the parent has made this child.
    if (this.submitted.has(id)) return;
    const endOf = (other: JobId) => this.#ends.get(other) ?? (isDoomed ? "failed" : "succeeded");
    const archived = new Map(spec.after.map(({ job }) => [job, endOf(job)]));
    const inherits = { queue: false, priority: false };
    const parent = from && { ...from, body: id, inherits, outlive: false, waits: false };
    const rest = { open: true, parts: [], key: null, strictQueues: false };
    // The recorded spec has the keys that came from its inputs, which a replay lacks.
    const { keysFrom: _keysFrom, ...keyed } = spec;
    const answer = decide(turn, { kind: "submit", id, spec: keyed, archived, parent, ...rest });
    if (answer.ok && answer.isNew) this.#created(id, turn.time);
    else this.#neverRuns(id, turn.time);
  }

  /** The calendar knows only the times that the entry has recorded. */
  fire(turn: Turn, { entry, wall }: Extract<Arrival, { kind: "due" }>): void {
    const { name, run } = entry;
    const id = typeof run === "string" ? run : `${name}@${entry.wall}`;
    const calendar = { after: () => entry.nextWall, latest: () => entry.wall, text: String };
    const answer = decide({ ...turn, wall }, { kind: "fire", name, id, calendar });
    if (answer.ok && answer.outcome === "started") this.#created(id, turn.time);
    else this.#neverRuns(id, turn.time);
  }

  #created(id: JobId, time: number): void {
    for (const change of this.#load.jobs.get(id)?.changes ?? []) {
      this.#agenda.at(time + change.afterMs, (turn) => changeJob(turn, id, change));
    }
    this.submitted.reach(id, time);
  }

  /** Unblocks everything that waits for a job that was skipped or refused. */
  #neverRuns(id: JobId, time: number): void {
    this.submitted.reach(id, time);
    this.ended.reach(id, time);
  }

  jobEnded({ id, ended, endedTime }: Job): void {
    this.#ends.set(id, ended);
    this.ended.reach(id, endedTime);
  }

  /** Repeats each manual retry at its original time, or immediately if the task is held later than that. */
  held({ job: number, first, count }: { job: number; first: number; count: number }): void {
    const job = this.#state.jobs.get(number);
    const manualRetries = job && this.#load.jobs.get(job.id)?.manualRetries;
    for (let task = first; manualRetries && task < first + count; task++) {
      const before = this.#retried.get(`${number}/${task}`) ?? 0;
      const time = manualRetries.get(task)?.[before];
      if (time === undefined || !isHeld(job, task)) continue;
      this.#retried.set(`${number}/${task}`, before + 1);
      const retry = { kind: "retryHeld", job: number, first: task, count: 1, key: null } as const;
      this.#agenda.at(time, (turn) => decide(turn, retry));
    }
  }
}

/** The core refuses a change that no longer makes sense, such as a part of a job that has been stopped. */
function changeJob(turn: Turn, id: JobId, change: JobChange): unknown {
  const job = turn.state.jobNumbers.get(id) ?? 0;
  switch (change.kind) {
    case "part":
      return decide(turn, { kind: "part", job, part: change.part, input: inputs(change.count) });
    case "close":
      return decide(turn, { kind: "close", job, parts: null });
    case "cancel":
      return decide(turn, { kind: "cancelJob", job, reason: "cancelled" });
    case "cancelTask":
      return decide(turn, { kind: "cancelTask", job, task: change.task });
  }
}

/** No task really runs, so the real inputs would only take memory. */
function inputs(count: number) {
  return { bytes: new TextEncoder().encode("0\n".repeat(count)), count, sum: 0, payloads: [] };
}
