// Checks the invariants of jobs, tasks and attempts during a run. Each stored batch is folded into a shadow
// state, entry by entry, and every entry, answer, order and start is checked against what came before it.
//
// A failure message starts with the invariant's name, or with a number from docs/internals/rules.md. replicas.ts checks
// that masters agree, and obedience.ts that workers refuse old terms.

import { apply } from "../../src/core/apply.ts";
import { createDigestMemory, digest } from "../../src/core/digest.ts";
import { spelledOut } from "../../src/core/jobs/new-job.ts";
import { openBatch } from "../../src/core/turn.ts";
import { isEnded, stateOf } from "../../src/core/columns.ts";
import type { Effect } from "../../src/core/effect.ts";
import type { Assigned, AttemptFailed, Entry, RequestKey } from "../../src/core/entry.ts";
import { explain } from "../../src/core/explain/explain.ts";
import { runningOf } from "../../src/core/placement/filters.ts";
import { decodeState, encodeState } from "../../src/core/snapshot.ts";
import { createState, type Job, type State } from "../../src/core/state.ts";
import type { RoundEnded } from "../../src/core/gangs/gang.ts";
import type { StoredBatch } from "../../src/journal/journal.ts";
import { decodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import type { JobDescriptor } from "../../src/protocol/messages.ts";
import { endReason, endReasons, taskState, type Dependency } from "../../src/protocol/model.ts";
import { decodeOutcomes, outcomeItem, storedBit } from "../../src/protocol/outcome-block.ts";
import type { SlotAttempt } from "../../src/worker/slots/executor.ts";
import { exempt } from "../exemptions.ts";
import { assertState } from "./check-state.ts";
import { resultOf, type SimInput } from "./executor.ts";
import { backTo } from "./replicas.ts";
import { WorkHistory } from "./stalls/history.ts";
import type { World } from "./world.ts";
import { PlacementChecker } from "./placement-checker.ts";

/** More attempts of one task than this mean a livelock between master and worker, not bad luck. */
const attemptsMax = 60;

interface Dispatched {
  readonly worker: string;
  readonly incarnation: string;
}

/** The facts about a job that outlive its retirement. */
interface JobMemory {
  readonly id: string;
  ended: string;
  readonly outcomes: Map<number, number>;
}

export class Checker {
  shadow: State;
  readonly jobs = new Map<number, JobMemory>();
  readonly numbers = new Map<string, number>();
  readonly keys = new Map<string, number>();
  readonly refusedKeys = new Set<string>();
  readonly history = new WorkHistory();
  explained = 0;
  /** The highest number of a job that was acknowledged. */
  ackedMax = 0;
  /** Index of the last batch that is more than a lease renewal. */
  newsIndex = 0;
  /** The term of the last election. */
  #term = 0;
  #digests = createDigestMemory();
  /** An older copy was restored. Slots may still run erased attempts, whose numbers are being reused. */
  #isRewound = false;
  readonly #world: World;
  readonly #placement = new PlacementChecker();
  readonly #dispatched = new Map<string, Dispatched>();
  readonly #lastAttempt = new Map<string, { attempt: number; fence: number }>();
  readonly #endedDelays = new Set<number>();
  readonly #sent = new Map<string, number>();
  readonly #failures = new Map<string, number>();
  readonly #begun = new Map<string, string>();
  readonly #codes = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
    this.shadow = createState(world.store.journalId);
  }

  get isRewound(): boolean {
    return this.#isRewound;
  }

  /** Saves the checker's knowledge, and returns a function that restores it. */
  copy(): () => void {
    const state = structuredClone(encodeState(this.shadow));
    const { ackedMax, newsIndex } = this;
    const term = this.#term;
    const jobs = [...this.jobs].map(([number, memory]) => {
      return [number, { ...memory, outcomes: new Map(memory.outcomes) }] as const;
    });
    const refused = [...this.refusedKeys];
    const back = [
      backTo(this.numbers),
      backTo(this.keys),
      backTo(this.#dispatched),
      backTo(this.#lastAttempt),
      backTo(this.#sent),
      backTo(this.#failures),
      this.history.copy(),
    ];
    return () => {
      this.shadow = decodeState(state);
      this.#digests = createDigestMemory();
      Object.assign(this, { ackedMax, newsIndex });
      this.#term = term;
      this.jobs.clear();
      for (const [number, memory] of jobs) this.jobs.set(number, memory);
      this.refusedKeys.clear();
      for (const key of refused) this.refusedKeys.add(key);
      for (const restore of back) restore();
      // An attempt that the copy knows has begun all the same if it did so after the copy was made.
      for (const key of this.#begun.keys()) if (!this.#dispatched.has(key)) this.#begun.delete(key);
      this.#isRewound = true;
      this.#placement.rewind();
    };
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  committed(batch: StoredBatch, by: string): void {
    const { shadow } = this;
    const effects: Effect[] = [];
    const entries = decodeEntries(batch.bytes, batch.format);
    this.#check(batch.term >= shadow.term, "term order: a batch of a lower term was stored");
    const most = this.#world.timeline.now * 1.02 + 1_000;
    this.#check(batch.time <= most, `T1: cluster time is ${batch.time} after ${most} ms`);
    for (const stored of entries) {
      const entry = spelledOut(shadow, stored);
      if (entry.kind === "elected" || entry.kind === "digest" || entry.kind === "resigned") {
        const own = this.digest();
        const same =
          entry.digest === own ||
          exempt("corrupt memory", this.#world.corruption?.isBy(by) === true);
        this.#check(same, `same state: batch ${batch.index} says ${entry.digest}, is ${own}`);
      }
      if (shadow.index !== batch.index) openBatch(shadow, batch);
      this.#before(entry);
      this.#world.tokens.before(entry);
      this.#world.builds?.before(entry);
      this.#world.data?.places?.before(entry);
      this.#world.services?.checker.before(entry, entries);
      this.#world.work?.checker.before(entry, entries);
      this.#world.hosts?.checker.before(entry);
      this.#world.rests?.before(entry);
      const wrong =
        this.#world.alerts?.before(shadow, entry) ?? this.#placement.before(shadow, entry);
      if (wrong) this.#world.fail(wrong);
      apply(shadow, stored, effects);
      this.#world.work?.checker.after(entry);
      this.#world.sharing?.checker.after(entry);
      this.#world.hosts?.checker.after(entry);
      this.#after(entry, batch);
      this.#world.apps?.checker.after(stored, entries);
      this.#world.data?.checker.applied(entry);
      this.#world.objects?.applied(entry);
      for (const effect of effects.splice(0)) this.#effect(effect);
    }
    if (entries.some(({ kind }) => kind !== "renewed")) this.newsIndex = batch.index;
    this.#world.replicas.committed(shadow, batch);
    this.#world.services?.checker.committed();
    this.#world.traceBatch(batch.index, entries);
    this.#world.work?.checker.committed(entries);
    this.#world.apps?.checker.committed();
    this.#world.hosts?.checker.committed();
    if (this.#world.replicas.isWorthCounting(batch.index)) {
      this.sound(shadow, `the state at ${batch.index}`);
    }
    this.#noReportIsForgotten();
    if (batch.index % 4 === 0) this.#explainAll();
  }

  /** The shadow's digest, computed incrementally as masters do. Replicas are hashed from scratch. */
  digest(): string {
    return digest(this.shadow, this.#digests);
  }

  #before(entry: Entry): void {
    if (entry.kind === "assigned") this.#beforeAssigned(entry);
    else if (entry.kind === "elected") {
      // openBatch has taken the batch's term already.
      this.#check(entry.term > this.#term, "one leader: terms rise with every election");
      this.#term = entry.term;
    } else if (entry.kind === "attemptFailed") this.#beforeFailed(entry);
    else if (entry.kind === "roundEnded") this.#beforeRoundEnded(entry);
    else if (entry.kind === "delayEnded") this.#beforeDelayEnded(entry.job);
  }

  #beforeDelayEnded(number: number): void {
    const { jobs, wall, leader } = this.shadow;
    const job = jobs.get(number);
    const isDue = job !== undefined && wall >= job.createdWall + job.delayMs;
    this.#check(isDue, `T1: the delay of job ${number} ends before it is due`);
    const process = this.#world.masters.find(({ id }) => id === leader?.id)?.life?.process;
    const hasJumped = process?.wasJustSetAt(wall) === true;
    this.#check(!hasJumped, `T1: the delay of job ${number} ends by a clock that has just jumped`);
    this.#endedDelays.add(number);
  }

  #beforeAssigned(entry: Assigned): void {
    const { shadow } = this;
    const job = shadow.jobs.get(entry.job);
    const worker = shadow.workers.get(entry.worker);
    if (!job || !worker)
      return this.#world.fail(`assignment: ${JSON.stringify(entry)} is of nothing known`);
    const queue = shadow.queues.get(job.spec.queue);
    const where = `job ${job.number}`;
    this.#check(
      job.stopping === null && job.ended === "",
      `cancellation: ${where} is stopped and assigned`,
    );
    this.#check(queue?.paused === false, `limits: ${where} of a paused queue is assigned`);
    this.#check(worker.state === "active", `${where} is assigned to a ${worker.state} worker`);
    this.#check(worker.term === shadow.term, `${where} is assigned to a worker of an old term`);
    for (const [name, value] of Object.entries(job.spec.needs.required)) {
      this.#check(worker.info.labels[name] === value, `${where} is assigned in spite of ${name}`);
    }
    const isChanged = this.#world.apps?.checker.ids.isChanged(job.number) === true;
    const isOver = isChanged || this.#endedDelays.has(job.number);
    const early = !isOver && shadow.time < job.createdTime + job.delayMs;
    this.#check(!early, `${where} is assigned before its delay is over`);
    for (let task = entry.first; task < entry.first + entry.count; task++) {
      this.#dispatch(job, task, entry.attempt, worker.info);
    }
  }

  #dispatch(
    job: Job,
    task: number,
    attempt: number,
    worker: { readonly id: string; readonly incarnation: string },
  ): void {
    const key = `${job.number}/${task}`;
    const last = this.#lastAttempt.get(key);
    const fence = this.shadow.index;
    const rises = attempt > (last?.attempt ?? 0) && fence > (last?.fence ?? 0);
    this.#check(rises, `one start: attempt ${attempt} of ${key} does not rise`);
    this.#lastAttempt.set(key, { attempt, fence });
    const { id, incarnation } = worker;
    // A leaving worker returns all new work until its own drain reaches the leader.
    const leaves = this.#world.workers.some(({ life }) => {
      return life?.incarnation === incarnation && life.leaves;
    });
    if (!leaves) this.#sent.set(key, (this.#sent.get(key) ?? 0) + 1);
    const sent = this.#sent.get(key) ?? 0;
    this.#check(sent <= attemptsMax, `${key} is sent back and forth: attempt ${attempt}`);
    this.#dispatched.set(`${key}#${attempt}`, { worker: id, incarnation });
    const failures = this.#failures.get(key) ?? 0;
    this.#check(failures < this.#triesOf(job, key), `retries: ${key} has failed ${failures} times`);
    for (const dependency of job.spec.after) this.#dependency(key, dependency, task);
  }

  /** Each manual retry of a held task gives it one more attempt. */
  #triesOf(job: Job | undefined, key: string): number {
    return (job?.spec.retry.attempts ?? 0) + (this.#world.work?.checker.manualRetriesOf(key) ?? 0);
  }

  #dependency(key: string, { job: id, mode, on }: Dependency, task: number): void {
    const upstream = this.jobs.get(this.numbers.get(id) ?? 0);
    const code = mode === "each" ? upstream?.outcomes.get(task) : undefined;
    const whole = on === "ended" ? Boolean(upstream?.ended) : upstream?.ended === "succeeded";
    const own = on === "ended" ? code !== undefined : code === 0;
    this.#check(whole || own, `dependencies: ${key} is assigned before ${id} (${mode}) is done`);
  }

  #beforeFailed(entry: AttemptFailed): void {
    const job = this.shadow.jobs.get(entry.job);
    // A replica starts again without a limit, and apps/step-checker.ts counts the failures of named jobs.
    if (!entry.charged || job?.spec.serves || job?.spec.code.kind === "app") return;
    const key = `${entry.job}/${entry.task}`;
    const failures = (this.#failures.get(key) ?? 0) + 1;
    this.#failures.set(key, failures);
    const retry = job?.spec.retry;
    // The last failure of a held task is recorded like the others.
    const tries = this.#triesOf(job, key) + (job?.spec.onFailure === "ask" ? 1 : 0);
    this.#check(failures < tries, `retries: ${key} tries again after ${failures}`);
    const wait = entry.until - this.shadow.time;
    const most = retry?.backoffMaxMs ?? 0;
    this.#check(wait >= 0 && wait <= most, `${key} backs off for ${wait} of at most ${most} ms`);
  }

  /** A round that is charged is one failure of each member. */
  #beforeRoundEnded({ job, verdict }: RoundEnded): void {
    if (verdict.kind !== "again" || verdict.blamed === null) return;
    for (let task = 0; task < (this.shadow.jobs.get(job)?.tasks.count ?? 0); task++) {
      this.#failures.set(`${job}/${task}`, (this.#failures.get(`${job}/${task}`) ?? 0) + 1);
    }
  }

  #after(entry: Entry, batch: StoredBatch): void {
    const { shadow } = this;
    if (entry.kind === "jobCreated") {
      this.#check(!this.numbers.has(entry.id), `idempotency: the id ${entry.id} is used twice`);
      this.numbers.set(entry.id, entry.job);
      this.jobs.set(entry.job, { id: entry.id, ended: "", outcomes: new Map() });
      if (entry.key !== null) {
        const key = keyText(entry.key);
        this.#check(!this.keys.has(key), `idempotency: key ${key} has made two jobs`);
        this.#check(!this.refusedKeys.has(key), `refusals: ${key} was refused and appears`);
        this.keys.set(key, entry.job);
      }
    } else if (entry.kind === "keyNoted") {
      const key = keyText(entry.key);
      this.#check(!this.keys.has(key), `idempotency: key ${key} is answered twice`);
      this.keys.set(key, entry.job);
    } else if (entry.kind === "assigned") {
      const job = shadow.jobs.get(entry.job);
      const queue = shadow.queues.get(job?.spec.queue ?? "");
      const most = queue?.settings.runningMax ?? 0;
      const running = queue ? runningOf(queue) : 0;
      this.#check(most === 0 || running <= most, "limits: a queue runs too many");
      const use = shadow.concurrency.get(job?.spec.concurrency?.key ?? "");
      const hasOrderedKey = job?.spec.concurrency?.hold === true;
      this.#check(!use || hasOrderedKey || use.active <= use.limit, "limits: a key runs too many");
    } else if (entry.kind === "workerLost") {
      this.#world.timeline.trace(`worker ${entry.worker} is lost: ${entry.reason}`);
    } else if (entry.kind === "elected") {
      this.#world.replicas.elected(batch.term, `${entry.id} ${entry.incarnation}`);
    } else if (entry.kind === "resigned") this.#world.replicas.resigned(batch.term, batch.index);
  }

  #effect(effect: Effect): void {
    this.history.note(effect, this.shadow.time);
    this.#world.services?.checker.effect(effect);
    this.#world.apps?.checker.effect(effect);
    this.#world.hosts?.checker.effect(effect);
    if (effect.kind === "jobEnded") {
      const job = this.shadow.jobs.get(effect.job);
      const memory = this.jobs.get(effect.job);
      if (!memory) return this.#world.fail(`job ${effect.job} ends and never began`);
      this.#check(memory.ended === "", `job ${effect.job} ends twice`);
      memory.ended = job?.ended ?? "gone";
      this.#world.work?.jobEnded(effect.job, memory.ended);
    } else if (effect.kind === "attempt") this.#mayNotBeLost(effect);
    else if (effect.kind === "outcomes") {
      const columns = decodeOutcomes(effect.block);
      for (let i = 0; i < columns.count; i++) {
        const { task, attempt, code, value } = outcomeItem(columns, i);
        this.#outcome(effect.job, { task, attempt, code: code & ~storedBit }, effect.worker);
        if (code === 0) this.#result(effect.job, task, value);
      }
    }
  }

  /** A result must belong to its own task. */
  #result(number: number, task: number, value: Uint8Array): void {
    const id = this.jobs.get(number)?.id ?? "";
    const input = this.#world.inputs.get(`${id}/${task}`);
    if (!input) return this.#world.fail(`P2: task ${number}/${task} has a result and no input`);
    const [found, expected] = [new TextDecoder().decode(value), resultOf(id, task, input)];
    this.#check(found === expected, `P2: task ${number}/${task} gets ${found}, not ${expected}`);
  }

  #outcome(
    number: number,
    item: { readonly task: number; readonly attempt: number; readonly code: number },
    worker: number,
  ): void {
    const { task, attempt, code } = item;
    const key = `${number}/${task}`;
    const outcomes = this.jobs.get(number)?.outcomes;
    this.#check(
      outcomes !== undefined && !outcomes.has(task),
      `one outcome: ${key} has two outcomes`,
    );
    outcomes?.set(task, code);
    if (worker === 0) return;
    const spec = this.shadow.jobs.get(number)?.spec;
    this.#check(
      this.#dispatched.has(`${key}#${attempt}`),
      `assignment: ${key}#${attempt} was not assigned`,
    );
    const real = exempt("lost work", this.#isRewound) ? code : this.#codes.get(`${key}#${attempt}`);
    if (code === 0)
      this.#check(real === 0, `assignment: ${key}#${attempt} succeeded only in a report`);
    if (spec?.fenced && code === 0) {
      const latest = this.#lastAttempt.get(key)?.attempt;
      this.#check(attempt === latest, `K5: ${key} is fenced, ${attempt} is not ${latest}`);
    }
    const reason = endReason(code);
    const last = this.#lastAttempt.get(key)?.attempt;
    this.#check(code === 0 || attempt === last, `K5: ${key} ends by attempt ${attempt} of ${last}`);
    const own =
      reason.state !== "cancelled" || (spec?.gang === true && reason === endReasons.stopped);
    this.#check(own, `K3: ${key} is called ${reason.name} by a worker, nobody ended it`);
    const stopped = this.shadow.jobs.get(number)?.stopping;
    const mustBeHeld = code !== 0 && spec?.onFailure === "ask" && !stopped;
    this.#check(!mustBeHeld, `F9: ${key} fails for good without being held`);
    if (code === 0 || !reason.charged || !reason.retry) return;
    const failures = (this.#failures.get(key) ?? 0) + 1;
    const spent = failures >= (spec?.retry.attempts ?? 1) || stopped;
    this.#check(Boolean(spent), `retries: ${key} failed for good after ${failures} tries`);
  }

  /** A worker must keep every report that is not recorded yet. */
  #noReportIsForgotten(): void {
    if (exempt("lost work", this.#isRewound)) return;
    for (const { life, plan } of this.#world.workers) {
      const known = this.shadow.workers.get(this.shadow.workerNumbers.get(life?.id ?? "") ?? 0);
      if (!life || known?.info.incarnation !== life.incarnation) continue;
      const oldest = life.agent.unrecorded[0]?.n ?? 0;
      const next = known.reports + 1;
      this.#check(oldest <= next, `P1: ${plan.id} has forgotten report ${next}, keeps ${oldest}`);
    }
  }

  /** Master faults and short silences must not cost a running task. */
  #mayNotBeLost(effect: Extract<Effect, { kind: "attempt" }>): void {
    if (this.#world.knobs.profile === "everything") return;
    if (effect.reason !== endReasons.workerLost.code) return;
    const key = `${effect.job}/${effect.task}#${effect.attempt}`;
    const ran = this.#begun.has(key) && !this.#codes.has(key);
    this.#check(!ran, `P3: ${key} was running and is lost without a reason`);
  }

  /** Every task that is not running must have a reason. */
  #explainAll(): void {
    const { shadow } = this;
    for (const job of shadow.jobs.values()) {
      for (let task = 0; task < job.tasks.count; task++) {
        if (stateOf(job.tasks, task) === taskState.assigned) continue;
        const { verdict, reasons } = explain(shadow, job, task, shadow.time);
        this.explained++;
        const good =
          verdict !== "" && reasons.length > 0 && reasons.every(({ text }) => text !== "");
        this.#check(good, `P6: task ${job.number}/${task} does not run and nobody can say why`);
      }
    }
  }

  sound(state: State, what: string): void {
    try {
      assertState(state);
    } catch (error) {
      this.#world.fail(`${what}: ${error instanceof Error ? error.message : String(error)}`, error);
    }
  }

  // ── answers ────────────────────────────────────────────────────────────────────────────

  submitAcked(number: number, key: RequestKey | null): void {
    this.ackedMax = Math.max(this.ackedMax, number);
    this.#check(this.jobs.has(number), `P1: job ${number} is acknowledged and not durable`);
    if (key === null) return;
    const own = this.keys.get(keyText(key));
    this.#check(
      own === number,
      `idempotency: key ${keyText(key)} stands for ${own}, answered ${number}`,
    );
  }

  partAcked(number: number, part: number): void {
    const job = this.shadow.jobs.get(number);
    if (job) this.#check(part < job.parts.length, `P1: part ${part} of ${number} is not durable`);
  }

  cancelAcked(number: number, task: number | null): void {
    const job = this.shadow.jobs.get(number);
    if (!job) return;
    const over =
      task === null ? job.stopping !== null || job.ended !== "" : isEnded(job.tasks, task);
    this.#check(over, `cancellation: the cancel of ${number} is acknowledged and not durable`);
  }

  // ── workers ────────────────────────────────────────────────────────────────────────────

  hasBegun(job: number, task: number, attempt: number): boolean {
    return this.#begun.has(`${job}/${task}#${attempt}`);
  }

  /** A replica has no input. */
  began(worker: string, job: JobDescriptor, given: SlotAttempt, input?: SimInput): void {
    const key = `${job.number}/${given.task}#${given.attempt}`;
    const sent = this.#dispatched.get(key);
    if (exempt("lost work", this.#isRewound)) {
      // The oracle of stalls still asks what has begun. An erased attempt must not pass for the one that has its numbers now.
      const isKnown = sent?.worker === worker && this.jobs.get(job.number)?.id === job.id;
      if (isKnown) this.#begun.set(key, worker);
      return;
    }
    const before = this.#begun.get(key);
    this.#check(
      before === undefined,
      `one start: ${key} starts on ${worker}, started on ${before}`,
    );
    this.#begun.set(key, worker);
    this.#check(
      sent?.worker === worker,
      `assignment: ${key} starts on ${worker}, sent to ${sent?.worker}`,
    );
    const expected = this.#world.inputs.get(`${job.id}/${given.task}`);
    this.#check(expected?.n === input?.n, `${key} is given the input of another task`);
  }

  ended(job: number, task: number, attempt: number, code: number): void {
    if (exempt("lost work", this.#isRewound)) return;
    const key = `${job}/${task}#${attempt}`;
    this.#check(!this.#codes.has(key), `${key} ends twice in its slot`);
    this.#codes.set(key, code);
  }

  #check(condition: boolean, what: string): void {
    if (!condition) this.#world.fail(what);
  }
}

export function keyText(key: RequestKey): string {
  return key.kind === "user" ? `user ${key.key}` : `client ${key.client} ${key.n}`;
}
