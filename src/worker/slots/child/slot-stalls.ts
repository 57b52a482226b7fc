// Tells the worker when an attempt is stalled: it waits for the cluster, and not for its own code (T5).
//
// - A wait that ends quickly costs one timer and no message. A longer one is credited from its start.
// - The notice is repeated. A process whose event loop is blocked thus cannot keep its timeouts paused.

import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { waitsRetryMs } from "../../../protocol/errors.ts";
import { capitalized } from "../../../text/format.ts";
import { stallNoticeMs, type Stall } from "../common/file-questions.ts";

export interface StallsPorts {
  /** Returns false if the attempt has ended. */
  readonly notify: (stall: Stall | null) => boolean;
  readonly isStepRunning: () => boolean;
  /** Writes a line to the attempt's log. */
  readonly log: (line: string) => void;
}

interface Wait {
  readonly what: string | undefined;
  readonly isRecording: boolean;
  readonly since: number;
  isNoticed: boolean;
  cause: string | undefined;
  /** This stays set through later outages, because the call has still not been admitted. */
  awaitsRoom?: boolean;
}

const callText = "a call to the cluster is waiting";

/** After this long, a wait counts as more than a slow response, even without an error. */
const overdueMs = 1_000;

/** The reported waits for recording a step, across all attempts of this process. */
const recording = new Set<Wait>();

/** Whether some attempt of this process cannot record its steps. */
export function isRecordingStalled(): boolean {
  return recording.size > 0 && [...recording].some(isOverdue);
}

export class AttemptStalls {
  readonly #ports: StallsPorts;
  /** The oldest comes first. */
  readonly #waits = new Set<Wait>();
  #repeat: NodeJS.Timeout | undefined;
  #hasLogged = false;
  /** The cause that all open waits have. Each of thousands of calls may name it again. */
  #commonCause: string | undefined;
  /** The length of the stalls that are over, when the last of them ended, and when the current one began. */
  #pastMs = 0;
  #resumedAt = 0;
  #stalledAt: number | undefined;

  constructor(ports: StallsPorts) {
    this.#ports = ports;
  }

  /** How long the attempt has been stalled so far. */
  get totalMs(): number {
    return this.#pastMs + (this.#stalledAt === undefined ? 0 : performance.now() - this.#stalledAt);
  }

  /** `what` is a clause such as "a call to the cluster is waiting", or undefined for a sleep. Returns a function that ends the wait. */
  begin(what: string | undefined, { isRecording = false } = {}): () => void {
    const since = performance.now();
    const wait: Wait = { what, isRecording, since, isNoticed: false, cause: undefined };
    const notice = setTimeout(() => {
      wait.isNoticed = true;
      if (isRecording) recording.add(wait);
      this.#notify();
    }, stallNoticeMs);
    this.#waits.add(wait);
    this.#commonCause = undefined;
    return () => {
      clearTimeout(notice);
      if (!this.#waits.delete(wait) || !wait.isNoticed) return;
      recording.delete(wait);
      this.#notify();
    };
  }

  during<T>(promise: Promise<T>, what = callText, isRecording = false) {
    return promise.finally(this.begin(what, { isRecording }));
  }

  /** Names the cause of the open waits, as a sentence. */
  failed(cause: string, awaitsRoom = false): void {
    if (cause === this.#commonCause) return;
    this.#commonCause = cause;
    const changed = [...this.#waits].filter((wait) => wait.cause !== cause);
    for (const wait of changed) {
      wait.cause = cause;
      wait.awaitsRoom ||= awaitsRoom && wait.what === callText;
      // Report the stall immediately: the jobs that would make room may need this attempt's permit, which stays held
      // until then.
      if (wait.awaitsRoom) wait.isNoticed = true;
    }
    if (changed.some(({ isNoticed }) => isNoticed)) this.#notify();
  }

  #notify(): void {
    clearTimeout(this.#repeat);
    const noticed = [...this.#waits].filter(({ isNoticed }) => isNoticed);
    const [oldest] = noticed;
    if (!oldest) {
      this.#pastMs = this.totalMs;
      this.#resumedAt = performance.now();
      this.#stalledAt = undefined;
      return void this.#ports.notify(null);
    }
    this.#stalledAt ??= Math.max(oldest.since, this.#resumedAt);
    const forRoom = noticed.find(({ awaitsRoom }) => awaitsRoom);
    const shown = noticed.find(({ isRecording }) => isRecording) ?? forRoom ?? oldest;
    const { what = "it is waiting for the end of a sleep", cause, isRecording } = shown;
    const text = cause === undefined ? what : `${what}. ${cause.replace(/\.$/, "")}`;
    const why = isOverdue(shown) ? text : undefined;
    // A drain must not wait for room, because the draining worker may be the only one that could make it.
    const isInStep = isRecording || (!forRoom && this.#ports.isStepRunning());
    const stall = { forMs: performance.now() - oldest.since, isInStep, why };
    if (!this.#ports.notify(forRoom ? { ...stall, awaitsRoom: true } : stall)) return;
    this.#repeat = setTimeout(() => this.#notify(), waitsRetryMs).unref();
    if (cause === undefined || this.#hasLogged) return;
    this.#hasLogged = true;
    this.#ports.log(`[skein] ${capitalized(text)}.`);
  }
}

function isOverdue({ what, cause, since }: Wait): boolean {
  return cause !== undefined || (what !== undefined && performance.now() - since >= overdueMs);
}
