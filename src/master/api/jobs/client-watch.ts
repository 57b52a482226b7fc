// Closes or cancels an open job whose client has gone silent, so that it does not wait forever for more
// inputs (K1). Any request that names the job counts as a sign of life, and so does an open stream.

import type { State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import type { Master } from "../../wiring/parts.ts";

const pollsPerSilence = 10;

export interface ClientWatchOptions {
  readonly master: Pick<Master, "loop" | "log">;
  readonly clock: Clock;
  readonly silenceMs?: number;
}

export class ClientWatch {
  readonly #o: ClientWatchOptions;
  readonly #silenceMs: number;
  /** When each open job's client was last heard from. */
  readonly #heard = new Map<number, number>();
  /** The number of open streams for each job. */
  readonly #streams = new Map<number, number>();
  #cancelTimer = () => {};

  constructor(options: ClientWatchOptions) {
    this.#o = options;
    this.#silenceMs = options.silenceMs ?? limits.openJobSilenceMs;
    this.#schedule();
  }

  /** Records a request that named the job. Does nothing unless the job is known to be open. */
  touch(job: number): void {
    if (this.#heard.has(job)) this.#heard.set(job, this.#o.clock.now());
  }

  opened(job: number): void {
    this.#heard.set(job, this.#o.clock.now());
  }

  /** Counts the job's client as alive until the returned function is called. */
  hold(job: number): () => void {
    this.#streams.set(job, (this.#streams.get(job) ?? 0) + 1);
    return () => {
      const left = (this.#streams.get(job) ?? 1) - 1;
      if (left > 0) this.#streams.set(job, left);
      else this.#streams.delete(job);
      this.touch(job);
    };
  }

  /** For an open job. Only the leader hears from its client. */
  silentMs(job: number): number | undefined {
    if (!this.#o.master.loop.leads) return undefined;
    if (this.#streams.has(job) || !this.#heard.has(job)) this.opened(job);
    return this.#o.clock.now() - (this.#heard.get(job) ?? 0);
  }

  stop(): void {
    this.#cancelTimer();
    this.#cancelTimer = () => {};
  }

  #schedule(): void {
    this.#cancelTimer = this.#o.clock.after(this.#silenceMs / pollsPerSilence, () => {
      this.#poll();
      this.#schedule();
    });
  }

  #poll(): void {
    const { loop } = this.#o.master;
    if (loop.leads) loop.read(openJobs, (open) => this.#judge(open));
    // The times from this term would be stale when this master leads again.
    else this.#heard.clear();
  }

  #judge(open: ReadonlyMap<number, "close" | "cancel">): void {
    const now = this.#o.clock.now();
    for (const job of this.#heard.keys()) if (!open.has(job)) this.#heard.delete(job);
    for (const [job, ifGone] of open) {
      // A job that was opened under an earlier leader gets the full timeout, starting now.
      const heard = this.#heard.get(job) ?? now;
      this.#heard.set(job, this.#streams.has(job) ? now : heard);
      if (!this.#streams.has(job) && now - heard >= this.#silenceMs) this.#giveUp(job, ifGone);
    }
  }

  #giveUp(job: number, ifGone: "close" | "cancel"): void {
    const { loop, log } = this.#o.master;
    log.warn("client of an open job stopped responding", { job, ifGone });
    this.#heard.delete(job);
    const drill = loop.peek(({ jobs }) => jobs.get(job));
    // The workers of a drill that was killed must be forgotten, too.
    if (drill?.spec.queue === drillQueue) {
      return loop.request({ kind: "endDrill", id: drill.id, by: drill.spec.by }, 1_024, () => {});
    }
    const request =
      ifGone === "close"
        ? ({ kind: "close", job, parts: null, bySilence: true } as const)
        : ({ kind: "cancelJob", job, reason: "clientGone" } as const);
    loop.request(request, 64, (answer) => {
      if (!answer.ok) log.warn("failed to end an open job", { job, why: answer.message });
    });
  }
}

function openJobs(state: State): Map<number, "close" | "cancel"> {
  const open = new Map<number, "close" | "cancel">();
  for (const job of state.underway) {
    // The job of a service's version has no client, and stays open for as long as the version is kept.
    if (job.open && !job.spec.serves) open.set(job.number, job.spec.ifClientGone);
  }
  return open;
}
