// A fake clock, slots, spool, and leader messages for testing the agent without real processes.

import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import type {
  AttemptRange,
  JobDescriptor,
  MasterMessage,
  StartRange,
  WorkerMessage,
  WorkerRegister,
  WorkerReport,
} from "../../protocol/messages.ts";
import { type Amounts, endReasons } from "../../protocol/model.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { decodeOutcomes, outcomeItem } from "../../protocol/outcome-block.ts";
import { Agent, type AgentPorts } from "./agent.ts";
import type {
  LeasingJob,
  Executor,
  Slot,
  SlotAttempt,
  SlotHandlers,
  SlotOutcome,
} from "../slots/executor.ts";
import type { ResolveInput } from "../payloads/inputs.ts";
import type { Spool } from "../reports/reports.ts";
import type { ResultKeeper } from "../payloads/results.ts";
import { DevicePool } from "./devices.ts";

/** A slot that the test drives step by step. Like a real process, it responds to requests asynchronously. */
export class FakeSlot implements Slot {
  readonly pid = undefined;
  readonly id: number;
  readonly lease: LeasingJob["lease"];
  /** The job of the attempt that was given first or begun last. */
  job: JobDescriptor;
  /** The size of each batch that it was given. */
  readonly batches: number[] = [];
  readonly queue: SlotAttempt[] = [];
  running: SlotAttempt | undefined;
  ownBytes: number | undefined;
  alive = true;
  isReady = false;
  #sleeper: SlotAttempt | undefined;
  readonly #cancelCodes = new Map<SlotAttempt, number>();
  readonly #handlers: SlotHandlers;
  readonly #world: World;

  constructor(world: World, job: LeasingJob, id: number, handlers: SlotHandlers) {
    this.#world = world;
    this.job = job;
    this.id = id;
    this.lease = job.lease;
    this.#handlers = handlers;
  }

  ready(): void {
    if (!this.alive || this.isReady) return;
    this.isReady = true;
    this.#handlers.onReady();
  }

  give(attempts: readonly SlotAttempt[]): void {
    if (!this.alive || !this.isReady) throw new Error("a slot that is not ready was given work");
    this.#world.onGive?.(this);
    if (!this.running) this.job = (this.queue[0] ?? attempts[0])?.job ?? this.job;
    this.batches.push(attempts.length);
    this.queue.push(...attempts);
  }

  /** Reports that its oldest attempt has long ignored a timeout. */
  overdue(): void {
    if (this.queue[0]) this.#handlers.onOverdue?.(this.queue[0], endReasons.runTimeout.code);
  }

  /** Begins the next attempt, if it is idle. */
  begin(): void {
    if (this.running || !this.alive) return;
    this.running = this.queue.shift();
    if (!this.running) return;
    this.job = this.running.job;
    this.#world.starts.push(this.#name(this.running));
    this.#handlers.onStarted(this.running);
  }

  /** Ends up to `count` attempts in one batch. */
  finish(count = 1, code = 0, micros = 50_000): void {
    const items: SlotOutcome[] = [];
    for (let i = 0; i < count; i++) {
      this.begin();
      if (!this.running) break;
      const value = new TextEncoder().encode(String(this.running.task));
      items.push(
        outcomeOf(this.running, this.#cancelCodes.get(this.running) ?? code, micros, value),
      );
      this.running = undefined;
    }
    if (items.length > 0) this.#handlers.onOutcomes(items);
  }

  /** Ends the running attempt with this outcome. */
  end(item: Omit<SlotOutcome, "given">): void {
    this.begin();
    const given = this.running;
    this.running = undefined;
    if (given) this.#handlers.onOutcomes([{ ...item, given }]);
  }

  /** Runs the next attempt, whose outcome then waits for a copy of its result. */
  runUntilCopy(): () => void {
    this.begin();
    const given = this.running;
    if (!given) throw new Error("the slot has no attempt");
    this.running = undefined;
    this.#handlers.onCopying?.(given);
    return () => this.#handlers.onOutcomes([outcomeOf(given, 0, 50_000)]);
  }

  progress(percent: number): void {
    if (!this.running) return;
    this.#handlers.onProgress(this.running, percent);
  }

  /** Says that the running attempt has printed or used the CPU. */
  works(): void {
    if (this.running) this.#handlers.onActive?.(this.running, "hasAdvanced");
  }

  transfers(on: boolean): void {
    if (this.running) this.#handlers.onTransfer?.(this.running, on);
  }

  /** Says that a shared slot is blocked, or no longer is. */
  takes(isTaking: boolean): void {
    this.#handlers.onTaking?.(isTaking);
  }

  prepares(on: boolean): void {
    this.#handlers.onPreparing?.(on);
  }

  /** Says that the replica of this slot is ready or sick, and what it uses. */
  serves(state: "ready" | "sick", cpu?: number): void {
    this.begin();
    this.#handlers.onServing?.({ state, local: "127.0.0.1:20000", functions: [] });
    if (cpu !== undefined) this.#handlers.onLoad?.(cpu);
  }

  sleep(given: SlotAttempt, on: boolean): void {
    if (this.running === given) this.#sleeper = on ? given : undefined;
  }

  get isAsleep(): boolean {
    return this.running !== undefined && this.running === this.#sleeper;
  }

  drop(): void {
    const unstarted = new Set(this.queue);
    this.#world.later(() => {
      if (!this.alive) return;
      const dropped = this.queue.filter((one) => unstarted.has(one));
      this.queue.splice(0, Infinity, ...this.queue.filter((one) => !unstarted.has(one)));
      this.#handlers.onDropped(dropped);
    });
  }

  cancel(given: SlotAttempt, code: number, graceMs: number): void {
    this.#world.cancels.push({ task: given.task, attempt: given.attempt, code, graceMs });
    this.#world.later(() => {
      if (!this.alive) return;
      if (this.running === given) {
        this.#cancelCodes.set(given, code);
        if (graceMs === 0) this.finish();
        return;
      }
      const at = this.queue.indexOf(given);
      if (at < 0) return;
      this.queue.splice(at, 1);
      this.#handlers.onOutcomes([outcomeOf(given, code, 0)]);
    });
  }

  stop(force: boolean): void {
    this.#world.later(() => {
      if (force || (!this.running && this.queue.length === 0)) this.die("stopped");
    });
  }

  die(reason: string): void {
    if (!this.alive) return;
    if (this.running) this.finish(1, 6);
    this.alive = false;
    if (this.queue.length > 0) this.#handlers.onDropped(this.queue.splice(0));
    this.#handlers.onExit(reason);
  }

  #name({ task, attempt }: SlotAttempt): string {
    return `${this.job.number}/${task}#${attempt}`;
  }
}

function outcomeOf(
  given: SlotAttempt,
  code: number,
  micros: number,
  value: Uint8Array = new Uint8Array(),
): SlotOutcome {
  return { given, task: given.task, attempt: given.attempt, code, micros, logBytes: 0, value };
}

/** The test decides which payloads the leader has and when uploads finish. */
export class FakeResults implements ResultKeeper {
  bytes = 0;
  session: number | undefined;
  readonly had = new Set<string>();
  readonly forgotten: string[] = [];
  /** The hashes requested on this session, in order. */
  asked: string[] = [];
  #waiting: { hashes: readonly string[]; done: () => void }[] = [];

  begin(session: number): void {
    this.end();
    this.session = session;
  }

  end(): void {
    this.session = undefined;
    this.had.clear();
    this.asked = [];
    this.#waiting = [];
  }

  areDelivered(hashes: readonly string[]): boolean {
    return hashes.every((hash) => this.had.has(hash));
  }

  bring(hashes: readonly string[], done: () => void): void {
    this.asked.push(...hashes);
    this.#waiting.push({ hashes, done });
  }

  forget(hashes: readonly string[]): void {
    this.forgotten.push(...hashes);
  }

  /** Marks a payload as stored with this session's leader. */
  brought(hash: string): void {
    this.had.add(hash);
    const ready = this.#waiting.filter(({ hashes }) => this.areDelivered(hashes));
    this.#waiting = this.#waiting.filter((one) => !ready.includes(one));
    for (const { done } of ready) done();
  }
}

export interface WorldOptions {
  readonly app?: AgentPorts["app"];
  readonly amounts?: Amounts;
  readonly devices?: WorkerInfo["devices"];
  readonly hosted?: WorkerInfo["hosted"];
  readonly slotsMax?: number;
  readonly processesMax?: number;
  readonly predecessor?: readonly WorkerReport[];
  readonly resolveInput?: ResolveInput;
  readonly blobs?: (ports: AgentPorts) => NonNullable<AgentPorts["blobs"]>;
}

/** An agent, its slots, and what it sent. */
export class World {
  readonly clock = new HandClock(1_700_000_000_000);
  readonly slots: FakeSlot[] = [];
  /** "job/task#attempt", in the order begun. */
  readonly starts: string[] = [];
  /** Called whenever a slot is given attempts. */
  onGive: ((slot: FakeSlot) => void) | undefined;
  readonly cancels: { task: number; attempt: number; code: number; graceMs: number }[] = [];
  readonly sent: { session: number; message: WorkerMessage }[] = [];
  readonly closes: { session: number; reason: string }[] = [];
  readonly spooled: WorkerReport[] = [];
  spoolRecorded = 0;
  readonly spool: Spool & { problem: string | undefined } = {
    problem: undefined,
    append: (reports) => void this.spooled.push(...reports),
    recorded: (n) => {
      this.spoolRecorded = n;
    },
  };
  readonly results = new FakeResults();
  areTransfersAdvancing = false;
  exit: string | undefined;
  readonly agent: Agent;
  readonly devices: DevicePool;

  constructor(options: WorldOptions = {}) {
    const executor: Executor = {
      start: (job, id, handlers) => {
        const slot = new FakeSlot(this, job, id, handlers);
        this.slots.push(slot);
        return slot;
      },
    };
    this.devices = new DevicePool(options.devices ?? {}, this.clock, () =>
      this.agent.setUnhealthy(this.devices.unhealthyReason !== undefined),
    );
    const ports: AgentPorts = {
      devices: this.devices,
      clock: this.clock,
      executor,
      app: options.app,
      spool: this.spool,
      results: this.results,
      resolveInput: options.resolveInput ?? (() => () => {}),
      haveTransfersAdvanced: () => this.areTransfersAdvancing,
      log: silentLog,
      send: (session, messages) => {
        for (const message of messages) this.sent.push({ session, message });
      },
      close: (session, reason) => {
        this.closes.push({ session, reason });
        this.agent.closed(session);
      },
      defer: (fire) => void this.clock.after(0, fire),
      machine: () => ({ memoryFreeMiB: 1_000, diskFreeBytes: 10 ** 9 }),
      position: () => null,
      onExit: (reason) => {
        this.exit = reason;
      },
    };
    const { amounts = { cpu: 1_000 }, hosted } = options;
    const info = { ...infoOf(amounts), ...(hosted && { hosted }) };
    const { slotsMax = 16, processesMax, predecessor = [] } = options;
    const blobs = options.blobs && { blobs: options.blobs(ports) };
    this.agent = new Agent({ info, slotsMax, processesMax, predecessor }, { ...ports, ...blobs });
  }

  later(fire: () => void): void {
    this.clock.after(1, fire);
  }

  deliver(session: number, ...messages: MasterMessage[]): void {
    this.agent.receive(session, messages);
  }

  /** Advances the clock a few milliseconds and makes slots ready. */
  turn(): void {
    for (let i = 0; i < 3; i++) {
      this.clock.pass(2);
      for (const slot of this.slots) slot.ready();
    }
    this.clock.pass(2);
  }

  get alive(): FakeSlot[] {
    return this.slots.filter((slot) => slot.alive);
  }

  registrations(): WorkerRegister[] {
    return this.sent.flatMap(({ message }) => (message.kind === "register" ? [message] : []));
  }

  reports(): WorkerReport[] {
    return this.sent.flatMap(({ message }) => (message.kind === "report" ? [message] : []));
  }
}

/** Every end in reports, as "job/task#attempt code". */
export function endsIn(reports: readonly WorkerReport[]): string[] {
  return reports.flatMap(({ blocks }) =>
    blocks.flatMap(({ job, bytes }) => {
      const columns = decodeOutcomes(bytes);
      return Array.from({ length: columns.count }, (_, i) => {
        const { task, attempt, code } = outcomeItem(columns, i);
        return `${job}/${task}#${attempt} ${code}`;
      });
    }),
  );
}

/** Every attempt of ranges, as "job/task#attempt". */
export function namesIn(ranges: readonly AttemptRange[]): string[] {
  return ranges.flatMap(({ job, first, count, attempt }) =>
    Array.from({ length: count }, (_, i) => `${job}/${first + i}#${attempt}`),
  );
}

export function infoOf(amounts: Amounts): WorkerInfo {
  return {
    id: "w",
    incarnation: "00000000000000aa",
    version: "0.0.0",
    protocol: 8,
    hostname: "host",
    pid: 1,
    node: "v20",
    platform: "linux",
    address: "",
    amounts,
    labels: {},
    pool: "default",
    namespace: "default",
    by: "test",
  };
}

export function jobOf(number: number, amounts: Amounts = { cpu: 1_000 }): JobDescriptor {
  return {
    number,
    id: number.toString(16).padStart(16, "0"),
    task: "noop",
    code: { kind: "function", bundle: "a".repeat(64) },
    needs: { amounts, required: {}, preferred: {} },
    timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
    killGraceMs: 5_000,
    queue: "default",
    createdWall: 0,
    callerId: "",
    featureLevel: 11,
    labels: {},
    attemptsMax: 1,
    finalErrors: [],
  };
}

export function rangeOf(job: number, first: number, count: number, attempt = 1): StartRange {
  const lines = Array.from({ length: count }, (_, i) => `${first + i}\n`).join("");
  return { job, first, count, attempt, fence: 1, inputs: new TextEncoder().encode(lines) };
}

export function startOf(
  term: number,
  jobs: readonly JobDescriptor[],
  ...ranges: readonly StartRange[]
): MasterMessage {
  return { kind: "start", term, jobs, ranges };
}
