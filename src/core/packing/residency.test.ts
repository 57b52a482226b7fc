// Two clusters get the same random requests, and only one of them packs its jobs. Nothing may show the difference (A13).

import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { timersOf } from "../../../test/simulator/counted.ts";
import { Random } from "../../../test/simulator/random.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, overlaps, taskState, type JobSpec } from "../../protocol/model.ts";
import { stepLabel } from "../../protocol/model/steps.ts";
import { manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { armTimers } from "../arm-timers.ts";
import { lines, plainSpec } from "../cluster.fixture.ts";
import { attemptOf, isTerminating } from "../columns.ts";
import { readersOfResults } from "../data/free-results.ts";
import { digest, digestOf, renewDigestMemory, type DigestMemory } from "../digest.ts";
import { needs } from "../flows/flows.fixture.ts";
import { numbersIn } from "../wait-queue.ts";
import { phaseOf } from "../jobs/phases.ts";
import { lossAt } from "../lost-commits/lost-commits.fixture.ts";
import type { AnswerOf, Request } from "../machine.ts";
import type { AttemptWaits, Wait } from "../placement/attempt-waits.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { createState, type Job, type State } from "../state.ts";
import { UndoCluster } from "../undos/undos.fixture.ts";
import { packPages, packWaiting } from "./pack.ts";
import { isPacked } from "./scanned.ts";
import { MemorySpill } from "./spill.ts";

const hour = 3_600_000;
const tasks = [{ name: "order", undo: true as const }, "mail"];

/** It records its turns, and calls `between` after each. */
class Twin extends UndoCluster {
  readonly turns: unknown[] = [];
  readonly waits: Wait[] = [];
  override attemptWaits = waitsOf(this);
  readonly #between: (state: State) => void;
  readonly #objectBytesMax: number;
  #memory: DigestMemory;

  constructor(objectBytesMax: number, between: (state: State) => void) {
    super(createState("test", new MemorySpill(objectBytesMax)));
    this.state.featureLevel = 12;
    [this.#objectBytesMax, this.#between] = [objectBytesMax, between];
    this.#memory = renewDigestMemory(this.state);
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    const { entries, effects, recalls } = this;
    this.#between(this.state);
    this.turns.push({ answer, entries, effects, recalls }, digest(this.state, this.#memory));
    return answer;
  }

  override reload(): void {
    const before = orderOf(this.state);
    const spill = new MemorySpill(this.#objectBytesMax);
    this.state = decodeState(structuredClone(encodeState(this.state)), { spill });
    this.#memory = renewDigestMemory(this.state);
    expect(orderOf(this.state)).toEqual(before);
  }

  /** A copy if the job is packed. */
  inspect(number: number): Job {
    return this.state.jobs.read(() => this.job(number));
  }

  add(spec: JobSpec, input: string, more: object = {}) {
    const id = (++this.ids).toString(16).padStart(16, "0");
    const parts = [{ ...lines(1), bytes: new TextEncoder().encode(`"${input}"\n`) }];
    const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
    return this.ask({ kind: "submit", id, spec, parts, ...rest, ...more });
  }
}

function waitsOf(twin: Twin): AttemptWaits {
  const isCurrent = ({ waiter, to }: Wait) => {
    const own = twin.state.jobs.peek(waiter.job)?.tasks;
    if (own?.state[0] !== taskState.assigned || attemptOf(own, 0) !== waiter.attempt) return false;
    return twin.state.jobs.peek(to)?.ended === "";
  };
  return {
    awaitingRecall: new Set(),
    take: () => twin.waits.filter(isCurrent),
    dueAt: () => Infinity,
    isCurrent,
    waitersIn: (job) =>
      twin.waits.filter((one) => one.waiter.job === job && isCurrent(one)).map((one) => one.waiter),
    hasStarted: () => false,
  };
}

/** What a snapshot does not store, and the digest does not cover. */
function orderOf(state: State) {
  const classes = [...state.classes].map(([key, own]) => {
    const { shape, splitFrom, ready, headSince, reserved } = own;
    const jobs = [[...numbersIn(own)], [...numbersIn(own.open)]];
    return [key, { shape, splitFrom, ready, headSince, reserved, jobs }] as const;
  });
  const keys = [...state.orderedKeys].map(([key, jobs]) => [key, [...numbersIn(jobs)]] as const);
  const { outstanding, unique, kinds } = state;
  const counts = structuredClone([outstanding, unique.size, kinds.byQueue, kinds.byTask]);
  return { classes: new Map(classes), keys: new Map(keys), counts, digest: digestOf(state) };
}

type Action = (twin: Twin) => unknown;

class History {
  /** The phases in which jobs have been packed. */
  readonly phases = new Set<string>();
  readonly #random: Random;
  readonly #plain = new Twin(Infinity, () => {});
  readonly #packed: Twin;
  #count = 0;

  constructor(seed: number) {
    this.#random = new Random(`residency/${seed}`);
    this.#packed = new Twin(seed % 2 === 0 ? 0 : 20_000, (state) => {
      if (seed % 2 === 0) packPages(state, Infinity, () => true);
      else while (packWaiting(state));
    });
    this.#do(this.#join());
  }

  run(steps: number): void {
    for (let step = 1; step <= steps; step++) {
      this.#do(this.#next());
      if (step % 20 === 0) this.#check();
      if (this.#random.chance(0.02)) this.#do((twin) => twin.reload());
    }
  }

  /** Returns what is left in the spill when all jobs have ended. */
  finish() {
    const { jobs, packing } = this.#packed.state;
    this.#do((twin) => twin.ask({ kind: "acknowledgeLoss", batch: "all" }));
    for (const worker of this.#workers()) this.#do((twin) => twin.lose(worker));
    for (let left; (left = this.#jobs((job) => job.ended === "")).length > 0;)
      for (const job of left)
        this.#do((twin) => twin.ask({ kind: "cancelJob", job, reason: "cancelled" }));
    this.#check();
    const { bytes, suspended, spill } = packing;
    return [jobs.packedCount, jobs.packedPages, bytes, suspended, spill.heldBytes];
  }

  #do(action: Action): void {
    for (const twin of [this.#plain, this.#packed]) action(twin);
    const [plain, packed] = [this.#plain.turns.splice(0), this.#packed.turns.splice(0)];
    if (!isDeepStrictEqual(packed, plain)) expect(packed).toEqual(plain);
  }

  #check(): void {
    const [plain, packed] = [this.#plain.state, this.#packed.state];
    assertState(packed);
    expect(orderOf(packed)).toEqual(orderOf(plain));
    expect(readersOfResults(packed)).toEqual(readersOfResults(plain));
    for (const job of packed.jobs.scan()) if (isPacked(job)) this.phases.add(job.phase);
    if (this.#random.chance(0.7)) return;
    const armed = [plain, packed].map((state) => {
      armTimers(state);
      return [timersOf(state), timersOf({ timers: state.wallTimers })];
    });
    expect(armed[1]).toEqual(armed[0]);
  }

  #jobs(fits: (job: Job) => boolean): number[] {
    return [...this.#plain.state.jobs.values()].filter(fits).map(({ number }) => number);
  }

  #workers(): number[] {
    const { workers, away } = this.#plain.state;
    return [...workers.keys()].filter((number) => !away.has(number));
  }

  #next(): Action {
    const random = this.#random;
    const roll = random.float();
    if (roll < 0.25) return this.#submit();
    if (roll < 0.35) return this.#ofCluster();
    if (roll < 0.45) {
      const ms = random.pick([10, 1_000, 20_000, limits.backoffByWallMs, hour]);
      return (twin) => twin.wait(ms);
    }
    const running = this.#jobs(({ tasks: own }) => {
      return own.state[0] === taskState.assigned || isTerminating(own, 0);
    });
    if (roll < 0.85 && running.length > 0) return this.#ofAttempt(random.pick(running));
    const all = this.#jobs((job) => job.ended === "" || random.chance(0.3));
    return all.length > 0 ? this.#ofJob(random.pick(all)) : this.#submit();
  }

  #spec(): JobSpec {
    const random = this.#random;
    const named = random.chance(0.6) && namedSpec(this.#plain.state, this.#task(), {}, "test");
    const backoffMs = random.pick([0, 5_000, 2 * hour]);
    const spec = {
      ...(named && named.ok ? named.spec : { ...plainSpec, task: this.#task() }),
      ...needs({ cpu: 1_000, memory: 1_000 }),
      queue: random.pick(["q", "q", "r"]),
      retry: { attempts: 3, backoffMs, backoffMaxMs: backoffMs, finalErrors: [] },
    };
    const [key, others] = [random.pick(["a", "b"]), this.#jobs(() => true)];
    const options: Partial<JobSpec>[] = [
      { tenant: random.pick(["s", "t", "u"]) },
      { priority: 1 },
      { delayMs: random.pick([500, 30_000, 3 * hour]) },
      { concurrency: { key, limit: 1 } },
      { concurrency: { key: random.pick([key, "c"]), limit: 1, hold: true } },
      { unique: key, overlap: random.pick(overlaps) },
      { timeouts: { ...plainSpec.timeouts, queuedMs: random.pick([15_000, 2 * hour]) } },
      { labels: { n: `é${this.#count}` } },
      { onFailure: "ask" },
    ];
    if (others.length > 0 && random.chance(0.4))
      options.push({ after: [{ job: this.#plain.job(random.pick(others)).id, mode: "all" }] });
    return Object.assign(spec, ...options.filter(() => random.chance(0.15)));
  }

  #task(): string {
    return this.#random.pick(["order", "mail"]);
  }

  #submit(): Action {
    const random = this.#random;
    const spec = this.#spec();
    const input = "é".repeat(random.pick([1, 1, 200, 2_000]));
    const ids = Array.from({ length: random.pick([1, 1, 1, 8]) }, () => `id${this.#count++ % 150}`);
    const moreOf = (callerId: string) =>
      spec.code.kind === "app" ? { enqueued: { callerId, term: 1 } } : {};
    return (twin) => ids.map((id) => twin.add(spec, input, moreOf(id)));
  }

  #join(): Action {
    const manifest = manifestOf(tasks, `v${1 + Math.floor(this.#count / 60)}`);
    // One sleeping parent crowds such a worker.
    const info = { id: `w${this.#count++}`, protocol: 99, amounts: { cpu: 2_000, memory: 4_000 } };
    return (twin) => twin.register(info, { manifest });
  }

  #ofCluster(): Action {
    const random = this.#random;
    const [workers, roll, batch] = [this.#workers(), random.float(), this.#plain.state.index];
    if (workers.length === 0 || (roll < 0.4 && workers.length < 3)) return this.#join();
    const [worker, isPaused] = [random.pick(workers), random.chance(0.3)];
    if (roll < 0.55) return (twin) => twin.lose(worker);
    if (roll < 0.7) return (twin) => twin.setQueue({}, isPaused, "r");
    if (roll < 0.75) return (twin) => twin.ask(lossAt(batch, twin.state.wall));
    return (twin) => twin.ask({ kind: "acknowledgeLoss", batch: "all" });
  }

  #ofAttempt(number: number): Action {
    const random = this.#random;
    const [name, ms] = [`step ${this.#count++}`, random.pick([5_000, 2 * hour])];
    const [spec, isProvisional] = [this.#spec(), random.chance(0.3)];
    const to = random.pick(this.#jobs((job) => job.ended === "" || job.number === number));
    const end = (code: number) => (twin: Twin, job: Job) => twin.end(job, code);
    const suspend = (twin: Twin, job: Job) => twin.suspend(job, 0, undefined, isProvisional);
    const call = { code: "", after: 0 };
    const act = random.pick<(twin: Twin, job: Job) => unknown>([
      end(0),
      end(0),
      end(endReasons.error.code),
      end(endReasons.error.code),
      end(endReasons.retryLater.code),
      (twin, job) => twin.giveBack(job),
      (twin, job) => twin.record(job, { type: "value", name, value: "1", call }),
      (twin, job) => twin.record(job, { type: "wait", name: "paid", ms, call }),
      (twin, job) => twin.record(job, { type: "sleep", name, ms, call }).ok && suspend(twin, job),
      (twin, job) => twin.record(job, { type: "wait", name: "paid", ms }).ok && suspend(twin, job),
      (twin, job) => twin.tryChild(job, { spec, body: name }),
      (twin, job) => {
        const labels = { [stepLabel]: name };
        twin.tryChild(job, { spec: { ...spec, labels }, body: `step ${name}`, waits: false });
      },
      (twin, job) => {
        const attempt = attemptOf(job.tasks, 0);
        const waiter = { job: number, task: 0, attempt, awaited: new Map([[to, true]]) };
        twin.waits.push({ waiter, to });
        twin.wait(0);
      },
    ]);
    return (twin) => act(twin, twin.inspect(number));
  }

  #ofJob(number: number): Action {
    const random = this.#random;
    const [priority, ms] = [random.pick([0, 1]), random.pick([0, 0, hour])];
    const change = { kind: "changeJob", job: number, key: null } as const;
    const act = random.pick<(twin: Twin, job: Job) => unknown>([
      (twin, job) => twin.cancel(job),
      (twin, job) => twin.send(job, "paid"),
      (twin, job) => twin.send(job, "other"),
      (twin) => twin.ask({ ...change, priority }),
      (twin) => twin.ask({ ...change, atWall: twin.state.wall + ms }),
      (twin, job) => twin.delete("cancel", job).ok && twin.delete("remove", job),
      (twin, job) => phaseOf(job) === undefined && !job.spec.undoOf && twin.tryRetry(job),
    ]);
    return (twin) => act(twin, twin.inspect(number));
  }
}

const seeds = Number(process.env["SKEIN_HISTORIES"] ?? 4);

test.each(Array.from({ length: seeds }, (_, i) => i + 1))(
  "packing changes no answer, entry, timer or digest, and leaves nothing in the spill (seed %i)",
  (seed) => {
    const history = new History(seed);
    history.run(400);
    expect(history.finish()).toEqual([0, 0, 0, 0, 0]);
    expect(history.phases.size).toBeGreaterThanOrEqual(2);
  },
);
