/**
 * A slot that runs nothing; a seed decides how its attempts end. Attempts normally end at once and in
 * batches, like no-ops. A job's `pace` label makes them take about that many milliseconds, which keeps the
 * cluster busy without using CPU. A task named `noop` never fails and returns its input, as the real one does.
 */
import type {
  Executor,
  Slot,
  SlotAttempt,
  SlotHandlers,
  SlotOutcome,
} from "../../src/worker/slots/executor.ts";
import { endReasons } from "../../src/protocol/model.ts";

/** Retryable and final failures per thousand attempts. */
const retriedPerMille = 30;
const finalPerMille = 4;
const quickMicros = 900;
const noopMicros = 1;
const nothing = new Uint8Array(0);
const messages = ["cannot read frame 17", "connection refused", "out of range: 4096", "bad header"];

export function fakeExecutor(seed: number): Executor {
  return { start: (_job, id, handlers) => new FakeSlot({ seed, id, handlers }) };
}

interface Parts {
  readonly seed: number;
  readonly id: number;
  readonly handlers: SlotHandlers;
}

class FakeSlot implements Slot {
  readonly id: number;
  readonly pid = undefined;
  readonly #seed: number;
  readonly #handlers: SlotHandlers;
  #queue: SlotAttempt[] = [];
  #running: { readonly attempt: SlotAttempt; readonly began: number } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #over = false;

  constructor({ seed, id, handlers }: Parts) {
    this.id = id;
    this.#seed = seed;
    this.#handlers = handlers;
    setImmediate(() => handlers.onReady());
  }

  give(attempts: readonly SlotAttempt[]): void {
    this.#queue.push(...attempts);
    this.#turnSoon();
  }

  drop(): void {
    setImmediate(() => {
      if (this.#over) return;
      this.#handlers.onDropped(this.#queue.splice(0));
    });
  }

  cancel(given: SlotAttempt, code: number): void {
    setImmediate(() => {
      const at = this.#queue.indexOf(given);
      if (this.#over || (at < 0 && this.#running?.attempt !== given)) return;
      if (at >= 0) this.#queue.splice(at, 1);
      else this.#halt();
      this.#handlers.onOutcomes([endOf(given, code, 0, nothing)]);
      this.#turnSoon();
    });
  }

  stop(force: boolean): void {
    setImmediate(() => {
      if (this.#over || (!force && (this.#running || this.#queue.length > 0))) return;
      this.#over = true;
      this.#halt();
      if (this.#queue.length > 0) this.#handlers.onDropped(this.#queue.splice(0));
      this.#handlers.onExit("stopped");
    });
  }

  #halt(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#running = undefined;
  }

  #turnSoon(): void {
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    if (this.#over || this.#running || this.#queue.length === 0) return;
    const paced = this.#queue.findIndex((attempt) => paceOf(attempt) > 0);
    const quick = this.#queue.splice(0, paced < 0 ? Infinity : paced);
    if (quick.length > 0)
      this.#handlers.onOutcomes(quick.map((one) => this.#end(one, quickMicros)));
    const [attempt] = this.#queue.splice(0, 1);
    if (!attempt) return;
    this.#running = { attempt, began: performance.now() };
    this.#handlers.onStarted(attempt);
    const ms = paceOf(attempt) * (0.5 + this.#chance(attempt, 1));
    this.#timer = setTimeout(() => this.#ended(), ms);
  }

  #ended(): void {
    if (!this.#running) return;
    const { attempt, began } = this.#running;
    this.#halt();
    this.#handlers.onOutcomes([this.#end(attempt, (performance.now() - began) * 1_000)]);
    this.#turn();
  }

  #end(attempt: SlotAttempt, micros: number): SlotOutcome {
    if (attempt.job.task === "noop") {
      return endOf(attempt, endReasons.succeeded.code, noopMicros, attempt.input);
    }
    const perMille = this.#chance(attempt, 2) * 1_000;
    if (perMille >= retriedPerMille + finalPerMille) {
      return endOf(attempt, endReasons.succeeded.code, micros, utf8(String(attempt.task)));
    }
    const { error, finalError } = endReasons;
    const { code } = perMille < finalPerMille ? finalError : error;
    const message = messages[attempt.task % messages.length] ?? "failed";
    const said = {
      name: "Error",
      message,
      stack: `Error: ${message}\n    at render (film.ts:41:9)`,
    };
    return endOf(attempt, code, micros, utf8(JSON.stringify(said)));
  }

  /** A deterministic number from 0 to 1 for this attempt and purpose. */
  #chance({ job, task, attempt }: SlotAttempt, purpose: number): number {
    let mixed = this.#seed ^ Math.imul(job.number, 0x9e3779b1) ^ Math.imul(task, 0x85ebca6b);
    mixed = Math.imul(mixed ^ (attempt << 4) ^ purpose ^ (mixed >>> 15), 0x2c1b3c6d);
    mixed = Math.imul(mixed ^ (mixed >>> 12), 0x297a2d39);
    return ((mixed ^ (mixed >>> 15)) >>> 0) / 2 ** 32;
  }
}

function paceOf({ job }: SlotAttempt): number {
  return Number(job.labels["pace"] ?? 0);
}

function endOf(given: SlotAttempt, code: number, micros: number, value: Uint8Array): SlotOutcome {
  return { given, task: given.task, attempt: given.attempt, code, micros, logBytes: 0, value };
}

function utf8(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
