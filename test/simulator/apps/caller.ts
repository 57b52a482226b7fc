// Calls a route from a producer or a slot. It resends whatever may not have arrived, and the network delivers some
// requests a second time, much later.

import type { Refusal } from "../../../src/core/refusal.ts";
import { toError } from "../../../src/master/deciding/loop/propose.ts";
import { SkeinError } from "../../../src/protocol/errors.ts";
import { SimApi } from "../api.ts";
import type { SimApps } from "../world.ts";
import { serve, type Serving } from "./context.ts";

/** Runs in the master. It may also check its own answer, which the caller may never get. */
export type Route<T> = (serving: Serving) => Promise<T>;

type Reply<T> = { readonly ok: true; readonly value: T } | Refusal;

const repeated = new Set([
  ...["outcome_unknown", "not_leading", "stalled"],
  ...["journal_full", "overloaded", "queue_full"],
]);

/** The simulated journal sometimes refuses a batch for no reason, which the leader calls `too_large`. */
export function isRepeated({ code }: { readonly code: string }): boolean {
  return repeated.has(code) || code === "too_large";
}

export class SimCaller {
  readonly #apps: SimApps;
  readonly #api: SimApi;
  readonly #pause: (ms: number) => Promise<void>;

  /** `pause` never ends for a caller that has died. */
  constructor(apps: SimApps, node: string, pause: (ms: number) => Promise<void>) {
    this.#apps = apps;
    this.#api = new SimApi(apps.world, node);
    this.#pause = pause;
  }

  /** @throws SkeinError if the request is refused for good */
  async call<T>(route: Route<T>): Promise<T> {
    const { world, random, counts } = this.#apps;
    if (!world.calm && random.chance(0.15)) {
      counts.lateCopies++;
      const ms = random.float() ** 2 * 8_000;
      world.timeline.after(ms, "a late copy", () => void (world.calm || this.#once(route)));
    }
    for (;;) {
      const reply = await this.#once(route);
      const isOpen = reply === null || (!reply.ok && isRepeated(reply));
      await this.#pause(isOpen ? random.float() * 1_000 : 0);
      if (isOpen) counts.resends++;
      else if (reply.ok) return reply.value;
      else throw toError(reply);
    }
  }

  #once<T>(route: Route<T>): Promise<Reply<T> | null> {
    const apps = this.#apps;
    return new Promise((resolve) => {
      this.#api.ask<Reply<T>>((taker, reply) => {
        const answer = (given: Reply<T>) => taker.life.process.enter("answers", () => reply(given));
        const served = route(serve(apps, taker)).then(
          (value) => answer({ ok: true, value }),
          (error: unknown) => answer(refusalOf(error)),
        );
        apps.watch(served);
      }, resolve);
    });
  }
}

/** Any other error would be a response with the status 500. No leader is named, so callers also ask standbys. */
function refusalOf(error: unknown): Refusal {
  if (!(error instanceof SkeinError)) throw error;
  return { ok: false, code: error.code, message: error.message };
}
