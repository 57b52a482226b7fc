// Drives the erasures that the state lists as in progress, while this master leads (A20). So an erasure completes even if
// its caller or its first leader has died. Each round does all the work that it can, and reports what blocks the
// remainder.

import { setImmediate } from "node:timers/promises";
import { asError } from "../../../lib/as-error.ts";
import type { Clock } from "../../../lib/clock.ts";
import { Deadline } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import type { SkeinError } from "../../../protocol/errors.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { propose } from "../../deciding/loop/propose.ts";

export interface Obstacle {
  /** A sentence. */
  readonly text: string;
  readonly hint?: string | undefined;
  /** The number of the unfinished job that it is about. */
  readonly job?: number;
  /** Set if only a person can remove the obstacle. */
  readonly error?: SkeinError;
}

export interface ErasurePorts {
  readonly loop: Loop;
  readonly clock: Clock;
  readonly log: Log;
  /** Returns nothing if the erasure has ended, or if the next round can follow immediately. */
  readonly round: (key: string) => Promise<Obstacle | undefined>;
}

interface Run {
  obstacle: Obstacle | undefined;
  /** The callers that wait for the end of the next round. */
  readonly waiting: (() => void)[];
  /** Ends the pause between two rounds. */
  wake: (() => void) | undefined;
  isHurried: boolean;
}

const restMs = { first: 10, max: 2_000 };
/** The pause is this many times as long as the round, so a blocked erasure uses at most a fifth of the time. */
const restFactor = 4;
const forgetEveryMs = 60_000;

export class Erasures {
  readonly #ports: ErasurePorts;
  readonly #runs = new Map<string, Run>();
  readonly #review: Deadline;
  isStopped = false;

  constructor(ports: ErasurePorts) {
    this.#ports = ports;
    this.#review = new Deadline(ports.clock, () => this.#resume());
    this.elected();
  }

  /** A standby has no timer, so call this when it is elected. */
  elected(): void {
    if (this.#ports.loop.peek(({ erasures }) => erasures.size) > 0) this.#review.within(0);
  }

  /** Begins a round without the usual pause. */
  hurry(key: string): void {
    const run = this.#runOf(key);
    run.isHurried = true;
    run.wake?.();
  }

  /** Resolves when a round that has not begun yet has ended. */
  nextRound(key: string): Promise<void> {
    return new Promise((resolve) => this.#runOf(key).waiting.push(resolve));
  }

  obstacleOf(key: string): Obstacle | undefined {
    return this.#runs.get(key)?.obstacle;
  }

  /** A round is safe to interrupt at any point, so this does not wait for it. */
  stop(): void {
    this.isStopped = true;
    this.#review.stop();
    for (const run of this.#runs.values()) run.wake?.();
  }

  #resume(): void {
    const { loop, log } = this.#ports;
    const all = loop.peek(({ erasures }) => [...erasures]);
    if (!loop.leads || all.length === 0) return;
    for (const [key, { ended }] of all) if (!ended) this.#runOf(key);
    propose({ loop }, { kind: "forgetErasures" }).catch((error: unknown) =>
      log.debug("failed to forget erasures", { error }),
    );
    this.#review.within(forgetEveryMs);
  }

  #runOf(key: string): Run {
    const known = this.#runs.get(key);
    if (known) return known;
    const run: Run = { obstacle: undefined, waiting: [], wake: undefined, isHurried: false };
    this.#runs.set(key, run);
    void this.#drive(key, run);
    if (!this.isStopped) this.#review.within(forgetEveryMs);
    return run;
  }

  /** Never rejects. */
  async #drive(key: string, run: Run): Promise<void> {
    const { loop, clock, round } = this.#ports;
    const isOpen = () => loop.peek(({ erasures }) => erasures.get(key)?.ended === null);
    let waiting: (() => void)[] = [];
    for (let rests = 0; ;) {
      await setImmediate();
      if (this.isStopped || !loop.leads || !isOpen()) break;
      waiting.push(...run.waiting.splice(0));
      run.isHurried = false;
      const began = clock.now();
      run.obstacle = await round(key).catch((error: unknown) => ({ text: asError(error).message }));
      if (!run.obstacle) continue;
      for (const resolve of waiting) resolve();
      waiting = [];
      const usualMs = Math.min(restMs.max, restMs.first * 2 ** Math.min(rests++, 16));
      await this.#rest(run, Math.max(usualMs, restFactor * (clock.now() - began)));
    }
    this.#runs.delete(key);
    for (const resolve of [...waiting, ...run.waiting]) resolve();
  }

  #rest(run: Run, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#ports.clock.after(ms, () => run.wake?.());
      run.wake = () => {
        cancel();
        run.wake = undefined;
        resolve();
      };
      if (this.isStopped || run.isHurried) run.wake();
    });
  }
}
