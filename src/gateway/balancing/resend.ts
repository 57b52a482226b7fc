// Decides whether a call is sent again after its connection broke (G5). The replica may already have executed it.

import { limits } from "../../protocol/limits.ts";
import type { Call, Replica } from "./call.ts";

/** The reason why a call is not sent again. */
export type NoResend = "unsafe" | "large" | "twice" | "budget";

const idempotentMethods = new Set(["GET", "HEAD", "OPTIONS", "PUT", "DELETE"]);

/** Whether the caller or the function has declared the call idempotent. */
export function isRepeatable({ request }: Call, replica: Replica): boolean {
  if (request.hasIdempotencyKey) return true;
  if (request.fn === undefined) return idempotentMethods.has(request.method);
  return replica.listing.version.functions.some((one) => one.name === request.fn && one.repeatable);
}

/** The retry budget of one service. It keeps resends from doubling the load on a service whose calls are failing. */
export class Resends {
  #saved = 0;
  #free: number = limits.resendsPerSecond;
  #freeAt = 0;
  /**
   * A replica that dies breaks all its calls together. That is a single event, so those resends are not charged to the
   * budget.
   */
  readonly #bursts = new WeakMap<Replica, { readonly at: number; left: number }>();

  /** Each new call earns a share of a resend. */
  earn(): void {
    this.#saved = Math.min(limits.resendsSavedMax, this.#saved + 1 / limits.callsPerResend);
  }

  /**
   * Returns undefined, and charges the budget, if the call is to be sent again. The call must still be counted at the
   * replica.
   */
  decide(call: Call, replica: Replica, now: number): NoResend | undefined {
    if (!isRepeatable(call, replica)) return "unsafe";
    if (!call.port.hasBody()) return "large";
    // A call that kills its replica must not kill them all.
    if (call.wasBroken) return "twice";
    return this.#isOfBurst(replica, now) || this.#pay(now) ? undefined : "budget";
  }

  #isOfBurst(replica: Replica, now: number): boolean {
    let burst = this.#bursts.get(replica);
    if (!burst || now - burst.at >= limits.resendBurstMs) {
      burst = { at: now, left: replica.calls.size };
      this.#bursts.set(replica, burst);
    }
    return burst.left-- > 0;
  }

  #pay(now: number): boolean {
    const { resendsPerSecond } = limits;
    const gained = ((now - this.#freeAt) / 1_000) * resendsPerSecond;
    this.#free = Math.min(resendsPerSecond, this.#free + gained);
    this.#freeAt = now;
    if (this.#free >= 1) this.#free--;
    else if (this.#saved >= 1) this.#saved--;
    else return false;
    return true;
  }
}
