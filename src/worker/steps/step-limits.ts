// Takes and releases the limits of an attempt's steps (S19). The leader releases whatever is left when the attempt ends,
// so a message that is lost here delays other calls, but never lets too many run.

import { isRetryAfter } from "../../options/retry-after.ts";
import { sendingMs, type LimitAsk, type LimitFault } from "../../protocol/model/call-limits.ts";
import type { StepUse } from "../../protocol/model/call-limits.ts";
import { stepsAround, type Call } from "./step-call.ts";
import type { StepLog } from "./step-log.ts";
import { nodeTimers, type StepHost } from "./step-port.ts";
import { invalid } from "./step-texts.ts";
import { finalIfLasting } from "./step-values.ts";

export class StepLimits {
  readonly #host: StepHost;
  readonly #log: StepLog;

  constructor(host: StepHost, log: StepLog) {
    this.#host = host;
    this.#log = log;
  }

  /** Sets `call.isLimited` if the step must wait. Returns the error of a step that can never have its limits. */
  async take(call: Call, uses: readonly StepUse[]): Promise<unknown> {
    const { name } = call;
    // A request that arrives twice may be granted in between, which only a poll shows.
    const before = (call.askedAfter ??= this.#log.count);
    const isBack = this.#log.lastOfLimits(name)?.type === "over";
    await this.#log.add({ type: "limit", name, action: "take", uses, ...(isBack && { isBack }) });
    const last = this.#log.lastOfLimits(name);
    const answer = last && last.n > before ? last : undefined;
    call.isLimited = answer?.type !== "granted" && answer?.type !== "refused";
    if (answer?.type !== "refused") return undefined;
    // The leader has written it.
    const { message, hint } = JSON.parse(answer.value) as LimitFault;
    return finalIfLasting(invalid(message, hint));
  }

  /** Gives back what was granted to a step whose function is not called after all. */
  giveBack(call: Call, uses: readonly StepUse[]): void {
    const { name } = call;
    call.askedAfter = undefined;
    for (const { limit } of uses)
      this.#log.addSoon({ type: "limit", name, action: "cost", limit: limit.name, cost: 0 });
    this.#log.addSoon({ type: "limit", name, action: "release" });
  }

  /**
   * Call this when the step's function begins. Call the returned function when it ends, even if that is long after its
   * timeout.
   */
  hold({ name }: Call, uses: readonly StepUse[]): () => void {
    const { timers = nodeTimers } = this.#host;
    const ms = sendingMs(uses);
    const cancel = ms && timers.after(ms, () => this.noteSent(name));
    return () => {
      if (cancel) cancel();
      this.#log.addSoon({ type: "limit", name, action: "release" });
    };
  }

  noteSent(name: string): void {
    this.#log.addSoon({ type: "limit", name, action: "sent" });
    this.#log.flush();
  }

  /** The pause shares a request with the step's release, so no other call slips in between. */
  pauseFor({ name }: Call, error: unknown): void {
    if (!isRetryAfter(error) || !error.pause) return;
    const { pause: paused, afterMs: ms } = error;
    this.#log.addSoon({ type: "limit", name, action: "pause", paused, ms });
  }

  /** The ask of `ctx.setCost`. @throws SkeinError `invalid` */
  correction(within: Call | undefined, limit: string, cost: number): LimitAsk {
    const has = (uses: readonly Pick<StepUse, "limit">[] = []) =>
      uses.some((use) => use.limit.name === limit);
    const step = within && [within, ...stepsAround(within)].find((one) => has(one.policy?.uses));
    if (step ?? has(this.#host.uses?.()))
      return { type: "limit", name: step?.name ?? "", action: "cost", limit, cost };
    throw invalid(
      `ctx.setCost was called for limit ${limit}, which neither this task nor the running step uses.`,
      "Call it inside the function of the step that has the limit in its uses.",
    );
  }
}
