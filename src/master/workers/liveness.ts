// Decides, on the leader, when a worker is suspect and when it is lost.
//
// - A worker is lost only by a goodbye, a confirmed exit (W5), or silence (W4). A reset alone is not a loss.
// - An election restarts every deadline, and a stall of this process extends them all (L7).

import { isPartitionGuardOn } from "../../core/workers/partition-guard.ts";
import { isSilent, type StartedAttempt } from "../../core/workers/worker.ts";
import { partitionGuardText } from "../../core/explain/silence.ts";
import type { Returned } from "../../core/jobs/give-back.ts";
import { regularWorkers } from "../../core/on-worker.ts";
import type { State } from "../../core/state.ts";
import { Deadline, restTickMs } from "../../lib/deadline.ts";
import { limits } from "../../protocol/limits.ts";
import type { LossCause } from "../../protocol/model/workers.ts";
import type { SessionsPorts, WorkerSession } from "./session-ports.ts";

/** The calls back into sessions.ts. */
interface BoundSessions {
  isBound(worker: number): boolean;
  startedBy(worker: number): StartedAttempt[];
  /** The worker's loss is durable. */
  lost(worker: number, incarnation: string, reason: string): void;
  /** Called on each check while this master leads. Returns whether a deadline is near. */
  tick(): boolean;
}

/** The leader's record of whether a worker is alive. */
interface Watch {
  /** It is in the future while the worker is resting and no frame is expected from it. */
  heardAt: number;
  silent: boolean;
  losing: boolean;
  dialling: boolean;
}

/** How often deadlines are checked while one is near. A check that is later than this follows a stall. */
const tickMs = 250;
/**
 * Workers ping once per second. While a worker's silence is below this, one check per second is enough to meet every
 * deadline.
 */
const overdueMs = limits.suspectAfterMs / 2;

export class WorkerLiveness {
  readonly #ports: SessionsPorts;
  readonly #sessions: BoundSessions;
  readonly #watches = new Map<number, Watch>();
  readonly #checks: Deadline;
  #guardUntil = 0;

  constructor(ports: SessionsPorts, sessions: BoundSessions) {
    this.#ports = ports;
    this.#sessions = sessions;
    this.#checks = new Deadline(ports.clock, (lateMs) => this.#tick(lateMs));
  }

  stop(): void {
    this.#checks.stop();
  }

  elected(state: State): void {
    this.#watches.clear();
    const now = this.#ports.clock.now();
    for (const worker of state.workers.values()) {
      if (worker.state !== "lost" && worker.state !== "gone") this.watch(worker.number, now);
    }
    this.#checks.byTick(tickMs);
  }

  deposed(): void {
    this.#watches.clear();
  }

  watch(worker: number, now: number): void {
    this.#watches.set(worker, { heardAt: now, silent: false, losing: false, dialling: false });
  }

  isHeard(worker: number): boolean {
    const watch = this.#watches.get(worker);
    return watch !== undefined && this.#ports.clock.now() - watch.heardAt < limits.suspectAfterMs;
  }

  isSilent(worker: number): boolean {
    return this.#watches.get(worker)?.silent === true;
  }

  /** Its silence will count from `heardAt`. */
  heard(worker: number, incarnation: string, heardAt: number): void {
    const watch = this.#watches.get(worker);
    if (!watch) return;
    watch.heardAt = heardAt;
    if (!watch.silent) return;
    watch.silent = false;
    this.#news(worker, incarnation, "heard");
  }

  restEnded(worker: number): void {
    const watch = this.#watches.get(worker);
    if (watch) watch.heardAt = Math.min(watch.heardAt, this.#ports.clock.now());
  }

  /** A resting worker has not woken in time. It becomes suspect, and the attempts that it was not sent are revoked (W19). */
  overslept({ worker, incarnation, connection }: WorkerSession, unsent: readonly Returned[]): void {
    const { clock, loop } = this.#ports;
    const watch = this.#watches.get(worker);
    if (!watch) return;
    watch.heardAt = Math.min(watch.heardAt, clock.now() - limits.suspectAfterMs);
    watch.silent = true;
    const request = { kind: "workerNews", worker, incarnation, news: "silent", unsent } as const;
    loop.request(request, 64 * (1 + unsent.length), (answer) => {
      // The attempts are still assigned to the worker, and only a registration sends them again.
      if (!answer.ok && unsent.length > 0) connection.close(answer.message);
    });
  }

  /** Extends the deadline without an entry, because the worker's registration is in flight. */
  heardRegistering(worker: number): void {
    const watch = this.#watches.get(worker);
    if (watch) watch.heardAt = this.#ports.clock.now();
  }

  /** The checks begin with an election and end with the term. */
  #tick(stall: number): void {
    const { clock, loop } = this.#ports;
    if (!loop.leads) return;
    const now = clock.now();
    if (stall > tickMs) for (const watch of this.#watches.values()) watch.heardAt += stall;
    let isNear = this.#sessions.tick();
    const unwatched = loop.peek((state) => unwatchedWorkers(this.#watches, state));
    for (const worker of unwatched) this.watch(worker, now);
    const refuses = this.#ports.refusesSessions?.();
    for (const [worker, watch] of this.#watches) {
      // Time during which this master refuses the worker's sessions does not count as silence.
      if (refuses && !this.#sessions.isBound(worker)) watch.heardAt += tickMs;
      this.#check(worker, watch, now);
      isNear ||= now - watch.heardAt > overdueMs || !this.#sessions.isBound(worker);
    }
    const isGuardOn = loop.peek(isPartitionGuardOn);
    if (isGuardOn) this.#releaseIfAllAreBack();
    this.#checks.byTick(isNear || isGuardOn ? tickMs : restTickMs);
  }

  #check(worker: number, watch: Watch, now: number): void {
    const silence = now - watch.heardAt;
    const known = this.#ports.loop.peek((state) => {
      const found = state.workers.get(worker);
      return (
        found && {
          incarnation: found.info.incarnation,
          state: found.state,
          isSilent: isSilent(found),
        }
      );
    });
    if (!known || known.state === "lost" || known.state === "gone") {
      this.#watches.delete(worker);
      return;
    }
    if (silence > limits.confirmExitMs && !this.#sessions.isBound(worker)) {
      this.confirmExit(worker, known.incarnation, "it had no open session", "absence");
    }
    if (silence < limits.suspectAfterMs) {
      // The worker was heard while its `silent` entry was in flight, or its `heard` entry was lost.
      if (known.isSilent && !watch.silent) this.#news(worker, known.incarnation, "heard");
    } else if (silence > (this.#ports.lostAfterMs ?? limits.lostAfterMs)) {
      if (this.#ports.isBypassed?.()) return;
      const reason = `it was silent for ${Math.floor(silence / 1000)} s`;
      this.lose(worker, known.incarnation, reason, "silence");
    } else if (!watch.silent) {
      watch.silent = true;
      this.#news(worker, known.incarnation, "silent");
    }
  }

  #news(worker: number, incarnation: string, news: "silent" | "heard"): void {
    this.#ports.loop.request({ kind: "workerNews", worker, incarnation, news }, 64, () => {});
  }

  /** If a worker has no session and its own port refuses too, its process has exited. */
  confirmExit(
    worker: number,
    incarnation: string,
    reason: string,
    cause: LossCause = "exit",
  ): void {
    const info = this.#ports.loop.peek((state) => state.workers.get(worker)?.info);
    const watch = this.#watches.get(worker);
    if (info?.incarnation !== incarnation || !this.#ports.loop.leads) return;
    this.#checks.byTick(tickMs);
    if (watch?.dialling === true) return;
    if (watch) watch.dialling = true;
    this.#ports.dial(info, (answers) => {
      if (watch) watch.dialling = false;
      if (answers || this.#sessions.isBound(worker)) return;
      this.lose(worker, incarnation, `its process exited (${reason})`, cause);
    });
  }

  #reportGuard(): void {
    const until = this.#ports.loop.peek(({ brakeUntil }) => brakeUntil);
    if (until === this.#guardUntil || until === 0) return;
    this.#guardUntil = until;
    const text = this.#ports.loop.peek((state) => partitionGuardText(state, state.time));
    if (text !== undefined) this.#ports.log.warn(text);
  }

  /** An election restarts every deadline, so only a session shows that a worker is back. */
  #releaseIfAllAreBack(): void {
    for (const { number: worker } of this.#ports.loop.peek(regularWorkers)) {
      if (!this.#watches.has(worker)) continue;
      if (!this.isHeard(worker) || !this.#sessions.isBound(worker)) return;
    }
    this.#ports.loop.request({ kind: "releasePartitionGuard" }, 64, () => {});
  }

  lose(worker: number, incarnation: string, reason: string, how: LossCause | "goodbye"): void {
    const watch = this.#watches.get(worker);
    if (watch?.losing === true) return;
    if (watch) watch.losing = true;
    const started = this.#sessions.startedBy(worker);
    const what = { gone: how === "goodbye", silent: how === "silence" };
    const cause = how === "goodbye" ? {} : { cause: how };
    const loss = { worker, incarnation, reason, ...cause, ...what, started };
    const bytes = 64 + this.#ports.loop.peek((state) => lossBytes(state, worker));
    this.#ports.loop.request({ kind: "loseWorker", ...loss }, bytes, (answer) => {
      if (watch) watch.losing = false;
      if (answer.ok && answer.isDeferred) return this.#reportGuard();
      if (!answer.ok) return;
      this.#watches.delete(worker);
      this.#sessions.lost(worker, incarnation, reason);
    });
  }
}

/** A worker whose session ended before its registration was answered must not be forgotten. */
function unwatchedWorkers(watched: ReadonlyMap<number, unknown>, { workers }: State): number[] {
  const left = [...workers.values()].filter(({ number, state }) => {
    return state !== "lost" && state !== "gone" && !watched.has(number);
  });
  return left.map(({ number }) => number);
}

/** At this weight a full batch has about 16,000 tasks, which take about 50 ms. */
const lostTaskBytes = 256;

/**
 * The weight of a worker's loss in a turn. Turns are measured in bytes, and a loss makes all of the worker's
 * tasks ready again. The weight is 0 if `livesOn` is the worker's current incarnation.
 */
export function lossBytes({ workers }: State, worker: number, livesOn = ""): number {
  const lost = workers.get(worker);
  if (!lost || lost.info.incarnation === livesOn) return 0;
  return (lost.activeCount + lost.aheadCount) * lostTaskBytes;
}
