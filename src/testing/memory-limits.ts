// Simulates the limits on calls for one job of `runTask`, using the core's arithmetic. Each job has its own clock, and
// therefore its own ledger.

import { createBucket, fitsAt, pace, pacedAt, refund, spend } from "../core/call-limits/buckets.ts";
import { unreserved } from "../core/call-limits/buckets.ts";
import { chargesOf, useIn } from "../core/call-limits/charges.ts";
import { faultOf } from "../core/call-limits/checks.ts";
import { bucketId, type Bucket, type Charge } from "../core/call-limits/ledger.ts";
import { readerOf, storedIn } from "../protocol/apps/input-keys.ts";
import { SkeinError } from "../protocol/errors.ts";
import { useFieldsOf, type LimitAsk, type LimitFault } from "../protocol/model/call-limits.ts";
import type { LimitDeclaration, StepUse } from "../protocol/model/call-limits.ts";
import { usesIn } from "../options/policy-spec.ts";
import type { Task } from "../sdk/task.ts";

/** The buckets that a job's ancestors use, each with its holder. */
export type HeldAbove = ReadonlyMap<string, string>;

export class MemoryLimits {
  readonly #limits = new Map<string, LimitDeclaration>();
  readonly #buckets = new Map<string, Bucket>();
  /** By the name of a step, or "" for the task. */
  readonly #holds = new Map<string, { charges: Charge[]; readonly time: number }>();
  readonly #own: readonly StepUse[];
  readonly #tenant: string;
  readonly forChildren: HeldAbove;

  /** @throws SkeinError `invalid` if a cluster would refuse the job */
  constructor(
    { name, policy }: Task<never, unknown>,
    json: string,
    tenant = "",
    above?: HeldAbove,
  ) {
    const uses = usesIn(policy);
    const read = readerOf(json, useFieldsOf(uses), storedIn([]));
    const held = (this.forChildren = new Map(above));
    this.#tenant = tenant;
    this.#own = uses.map((use) => {
      const own = useIn(name, use, read);
      if ("message" in own) throw refusalOf(own);
      return own;
    });
    const fault = this.faultOf(this.#own, `a job of task ${name}`);
    if (fault) throw refusalOf(fault);
    for (const charge of this.#chargesOf(this.#own)) held.set(bucketId(charge), `Task ${name}`);
  }

  faultOf(uses: readonly StepUse[], taker: string): LimitFault | undefined {
    const limitOf = (name: string) => this.#limits.get(name);
    const taken = { held: this.forChildren, own: this.#holds.get("")?.charges ?? [] };
    return faultOf(this.#chargesOf(uses), limitOf, taken, taker);
  }

  /**
   * Releases the limits that the previous attempt still holds, and takes the task's own limits. Returns the attempt's
   * start time.
   */
  beginAttempt(time: number): number {
    for (const name of this.#holds.keys()) this.#release(name);
    const at = Math.max(time, this.roomAt(this.#own));
    this.take("", this.#own, at);
    return at;
  }

  /** The time at which these limits have capacity. It is Infinity if a running step must end first. */
  roomAt(uses: readonly StepUse[]): number {
    const times = this.#chargesOf(uses).flatMap((charge) => {
      const [limit, bucket] = [this.#limits.get(charge.limit), this.#bucketOf(charge)];
      if (!limit) return [];
      return [fitsAt(limit, bucket, charge.cost, unreserved), pacedAt(limit, bucket, unreserved)];
    });
    return Math.max(0, ...times);
  }

  /** A function takes no virtual time, so its call is sent at once. */
  take(name: string, uses: readonly StepUse[], time: number): void {
    const charges = this.#chargesOf(uses);
    this.#holds.set(name, { charges, time });
    for (const charge of charges) {
      this.#bucketOf(charge).active++;
      this.#charge(charge, time, charge.cost);
    }
  }

  change(ask: Exclude<LimitAsk, { action: "take" }>, time: number): void {
    const hold = this.#holds.get(ask.name);
    if (ask.action === "release") this.#release(ask.name);
    else if (ask.action === "pause") {
      const { limit, per, key = "" } = ask.paused;
      const own = per === "tenant" ? this.#tenant : key;
      const bucket = this.#bucketOf({ limit, key: own });
      bucket.pausedUntil = Math.max(bucket.pausedUntil, time + (ask.ms ?? 0));
    } else if (ask.action === "cost" && hold) {
      hold.charges = hold.charges.map((charge) => {
        if (charge.limit !== ask.limit) return charge;
        this.#charge(charge, time, ask.cost - charge.cost, hold.time);
        return { ...charge, cost: ask.cost };
      });
    }
  }

  #charge(charge: Charge, time: number, cost: number, takenAt = time): void {
    const [rate, bucket] = [this.#limits.get(charge.limit)?.rate, this.#bucketOf(charge)];
    if (!rate) return;
    pace(bucket, rate, time, cost);
    if (cost < 0) refund(bucket, rate, takenAt, -cost);
    else spend(bucket, rate, time, cost);
  }

  #release(name: string): void {
    for (const charge of this.#holds.get(name)?.charges ?? []) this.#bucketOf(charge).active--;
    this.#holds.delete(name);
  }

  #chargesOf(uses: readonly StepUse[]): Charge[] {
    for (const { limit } of uses) this.#limits.set(limit.name, limit);
    return chargesOf(uses, this.#tenant);
  }

  #bucketOf(of: Pick<Charge, "limit" | "key">): Bucket {
    return this.#buckets.getOrInsertComputed(bucketId(of), () => createBucket(of.limit));
  }
}

function refusalOf({ message, hint }: LimitFault): SkeinError {
  return new SkeinError("invalid", message, { hint });
}
