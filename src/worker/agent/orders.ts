// The queue of attempts that wait for a slot, in the order sent. It stores whole ranges. An attempt becomes
// an object only when it is assigned to a slot.
//
// The members of gangs go first. Otherwise attempts that were sent ahead would take the capacity that the leader has
// booked for a member, while the rest of its gang waits.

import { isReferenceLine, splitLines } from "../../protocol/lines.ts";
import type { AttemptRange, StartRange } from "../../protocol/messages.ts";
import type { QueuedAttempt } from "../data/early-fetches.ts";
import type { RangeList } from "../reports/ranges.ts";
import type { FirstAttempt } from "./devices.ts";
import type { WorkerJob } from "./jobs.ts";
import { type AssignedAttempt, assigned, type Assignment } from "./lane.ts";
import { laneFull } from "./profile.ts";

/**
 * Tasks `base + next` … `base + end - 1` of a job; line i of `inputs` is offsets[i] … offsets[i +
 * 1] - 1.
 */
interface Order extends Assignment {
  readonly base: number;
  readonly inputs: Uint8Array;
  readonly offsets: Uint32Array;
  next: number;
  end: number;
}

export class OrderQueue {
  /** Empty orders (next === end) are removed lazily, when they reach the head. */
  #orders: Order[] = [];
  #head = 0;
  #size = 0;

  /** The number of queued attempts. */
  get size(): number {
    return this.#size;
  }

  /** Queues the tasks that `isNew` accepts. Throws a RangeError if the inputs do not match the range. */
  push(job: WorkerJob, range: StartRange, isNew: (task: number) => boolean): number {
    const offsets = splitLines(range.inputs, range.count);
    let added = 0;
    let from = 0;
    for (let i = 0; i <= range.count; i++) {
      if (i < range.count && isNew(range.first + i)) continue;
      if (i > from) {
        const {
          attempt,
          fence,
          inputs,
          round,
          suspectPerSlot,
          failures,
          origin,
          hasHistory,
          first: base,
        } = range;
        const order = {
          job,
          attempt,
          fence,
          round,
          suspectPerSlot,
          failures,
          origin,
          hasHistory,
          inputs,
          offsets,
          base,
          next: from,
          end: i,
        };
        if (round) this.#putFirst(order);
        else this.#orders.push(order);
        added += i - from;
      }
      from = i + 1;
    }
    this.#count(job, added);
    return added;
  }

  /** Puts attempts that a slot dropped back at the front, in their original order. */
  pushFront(attempts: readonly AssignedAttempt[]): void {
    for (const dropped of attempts.toReversed()) {
      const {
        owner: job,
        task: base,
        attempt,
        fence,
        round,
        failures,
        origin,
        hasHistory,
        input: inputs,
      } = dropped;
      const offsets = Uint32Array.of(0, inputs.length + 1);
      this.#putFirst({
        job,
        attempt,
        fence,
        round,
        failures,
        origin,
        hasHistory,
        inputs,
        offsets,
        base,
        next: 0,
        end: 1,
      });
      this.#count(job, 1);
    }
  }

  /** Puts an order before all others, except those of gangs. */
  #putFirst(order: Order): void {
    let at = this.#head;
    while (this.#orders[at]?.round) at++;
    if (at === this.#head && at > 0) this.#orders[--this.#head] = order;
    else this.#orders.splice(at, 0, order);
  }

  /** Whether the next attempt is a member of a gang. */
  get isMemberNext(): boolean {
    return this.#first()?.round !== undefined;
  }

  get nextJob(): WorkerJob | undefined {
    return this.#first()?.job;
  }

  get nextAttempt(): FirstAttempt | undefined {
    const order = this.#first();
    return order && { task: order.base + order.next, attempt: order.attempt, round: order.round };
  }

  get nextInput(): Uint8Array | undefined {
    const order = this.#first();
    return order && lineOf(order, order.next);
  }

  /** The jobs that have queued attempts. */
  jobs(): Set<WorkerJob> {
    const orders = this.#orders.slice(this.#head).filter(({ next, end }) => next < end);
    return new Set(orders.map(({ job }) => job));
  }

  /** Lists the next `count` attempts, and leaves them queued. */
  peek(count: number): QueuedAttempt[] {
    const found: QueuedAttempt[] = [];
    for (let i = this.#head; found.length < count; i++) {
      const order = this.#orders[i];
      if (!order) break;
      const { job, base, attempt } = order;
      for (let line = order.next; line < order.end && found.length < count; line++) {
        found.push({ job: job.descriptor, task: base + line, attempt, input: lineOf(order, line) });
      }
    }
    return found;
  }

  /**
   * Takes the next attempt, and those behind it that can wait in the same slot: up to `count` in all, with
   * weights of up to `load`. References and members of gangs are never taken behind another attempt.
   */
  take(count: number, load = laneFull): AssignedAttempt[] {
    const taken: AssignedAttempt[] = [];
    const slotKey = this.nextJob?.slotKey;
    let left = load;
    for (let order = this.#first(); order; order = this.#first()) {
      const { job, next: from } = order;
      if (job.slotKey !== slotKey) break;
      const weight = order.round ? laneFull : job.profile.weight;
      while (order.next < order.end && taken.length < count) {
        const input = lineOf(order, order.next);
        if (taken.length > 0 && (weight > left || isReferenceLine(input))) break;
        taken.push(assigned(order, order.base + order.next++, input, weight));
        left -= weight;
      }
      this.#count(job, from - order.next);
      if (order.next < order.end) break;
    }
    return taken;
  }

  /** Takes back up to `count` attempts of a job, newest first. Returns how many. */
  takeBack(job: WorkerJob, count: number, into: RangeList): number {
    let left = Math.min(count, job.queued);
    const total = left;
    for (let i = this.#orders.length - 1; i >= this.#head && left > 0; i--) {
      const order = this.#orders[i];
      if (order?.job !== job) continue;
      const cut = Math.min(left, order.end - order.next);
      order.end -= cut;
      left -= cut;
      into.addRange(rangeOf(order, order.end, order.end + cut));
    }
    this.#count(job, -total);
    return total;
  }

  /** Takes everything, as ranges. */
  takeAll(into: RangeList): void {
    this.ranges(into);
    for (let i = this.#head; i < this.#orders.length; i++) {
      const order = this.#orders[i];
      if (order) this.#count(order.job, order.next - order.end);
    }
    this.#orders = [];
    this.#head = 0;
  }

  /** Removes the attempts in `range` and calls `out` for each one that was queued. */
  remove(job: WorkerJob, range: AttemptRange, out: (task: number) => void): void {
    if (job.queued === 0) return;
    for (let i = this.#head; i < this.#orders.length; i++) {
      const order = this.#orders[i];
      if (order?.job !== job || order.attempt !== range.attempt) continue;
      const from = Math.max(order.next, range.first - order.base);
      const to = Math.min(order.end, range.first + range.count - order.base);
      if (from >= to) continue;
      for (let line = from; line < to; line++) out(order.base + line);
      this.#count(job, from - to);
      if (to < order.end && from > order.next) {
        this.#orders.splice(i + 1, 0, { ...order, next: to });
        order.end = from;
      } else if (from > order.next) order.end = from;
      else order.next = to;
    }
  }

  /** Lists all queued attempts. */
  ranges(into: RangeList): void {
    for (let i = this.#head; i < this.#orders.length; i++) {
      const order = this.#orders[i];
      if (order) into.addRange(rangeOf(order, order.next, order.end));
    }
  }

  #count(job: WorkerJob, by: number): void {
    job.queued += by;
    this.#size += by;
  }

  #first(): Order | undefined {
    for (;;) {
      const order = this.#orders[this.#head];
      if (!order) {
        this.#orders = [];
        this.#head = 0;
        return undefined;
      }
      if (order.next < order.end) return order;
      this.#head++;
      if (this.#head < 1024 || this.#head * 2 < this.#orders.length) continue;
      this.#orders = this.#orders.slice(this.#head);
      this.#head = 0;
    }
  }
}

function lineOf(order: Order, line: number): Uint8Array {
  return order.inputs.subarray(order.offsets[line], (order.offsets[line + 1] ?? 1) - 1);
}

function rangeOf(order: Order, from: number, to: number): AttemptRange {
  return {
    job: order.job.number,
    first: order.base + from,
    count: to - from,
    attempt: order.attempt,
  };
}
