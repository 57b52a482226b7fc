// Restarts the processes of `skein up` when they die, so that a cluster can run unattended.
//
// - A drained worker has left on purpose and is not restarted.
// - The delay doubles with each failure, and resets once the process has run for a while.
// - If all masters or all workers keep failing, `up` reports it once and exits. A service manager can then
//   restart the whole cluster, and its log shows why.
// - A gateway is restarted for ever. Its port may be taken, and jobs must not suffer from that.

import { delay } from "../../lib/abort.ts";
import { exponentialMs } from "../../lib/backoff.ts";
import type { Child, Exit } from "./children.ts";

/** A master, worker or gateway, across restarts of its process. */
export interface Service {
  readonly kind: "master" | "worker" | "gateway";
  readonly id: string;
  readonly child: Child;
  /** Starts a new process with the same name, folder and address. */
  startAgain(): Child;
}

export interface SupervisorOptions {
  /** Returns all of them. */
  readonly services: () => readonly Service[];
  /** `waitMs` is the delay before the restart, or undefined if there will be none. */
  readonly onEnd: (child: Child, exit: Exit, waitMs: number | undefined) => void;
  readonly onLeave: (service: Service) => void;
  readonly onBack: (service: Service) => void;
  /** Aborted when the cluster shuts down. */
  readonly signal: AbortSignal;
  readonly timing?: RestartTiming;
}

export interface RestartTiming {
  readonly firstMs: number;
  readonly maxMs: number;
  /** A process that has run this long counts as healthy. */
  readonly healthyMs: number;
}

/** After this many consecutive failures, a process counts as unrecoverable. */
export const failuresMax = 5;
const usual: RestartTiming = { firstMs: 500, maxMs: 60_000, healthyMs: 60_000 };

interface Health {
  failures: number;
  /** Undefined while the process is down or starting. */
  readyAt: number | undefined;
}

export class Supervisor {
  /** Resolves when all masters or all workers are unrecoverable. */
  readonly lost: Promise<{ readonly kind: Service["kind"]; readonly exit: Exit }>;
  readonly #lost = Promise.withResolvers<{ readonly kind: Service["kind"]; readonly exit: Exit }>();
  readonly #o: SupervisorOptions;
  readonly #timing: RestartTiming;
  readonly #health = new Map<Service, Health>();

  constructor(options: SupervisorOptions) {
    this.#o = options;
    this.#timing = options.timing ?? usual;
    this.lost = this.#lost.promise;
  }

  /** Starts supervising a process that is ready. */
  watch(service: Service): void {
    this.#health.set(service, { failures: 0, readyAt: performance.now() });
    void this.#keep(service).catch(() => {}); // aborted by shutdown
  }

  async #keep(service: Service): Promise<void> {
    const { signal, onEnd, onLeave } = this.#o;
    for (;;) {
      const { child } = service;
      const exit = await child.exited;
      if (signal.aborted) return;
      if (child.hasLeft) {
        this.#health.delete(service);
        return onLeave(service);
      }
      const failures = this.#noteFailure(service);
      const waitMs = exponentialMs(failures - 1, this.#timing);
      const isLost = service.kind !== "gateway" && this.#isLost(service.kind);
      onEnd(child, exit, isLost ? undefined : waitMs);
      if (isLost) return this.#lost.resolve({ kind: service.kind, exit });
      await delay(waitMs, signal);
      this.#start(service);
    }
  }

  #start(service: Service): void {
    const child = service.startAgain();
    child.ready.then(
      () => {
        const health = this.#health.get(service);
        if (this.#o.signal.aborted || !health) return;
        health.readyAt = performance.now();
        this.#o.onBack(service);
      },
      () => {}, // the child exited, which `#keep` handles
    );
  }

  #noteFailure(service: Service): number {
    const failures = this.#isHealthy(service) ? 1 : (this.#health.get(service)?.failures ?? 0) + 1;
    this.#health.set(service, { failures, readyAt: undefined });
    return failures;
  }

  #isHealthy(service: Service): boolean {
    const readyAt = this.#health.get(service)?.readyAt;
    return readyAt !== undefined && performance.now() - readyAt >= this.#timing.healthyMs;
  }

  #isLost(kind: Service["kind"]): boolean {
    const all = this.#o
      .services()
      .filter((service) => service.kind === kind && this.#health.has(service));
    return all.every(
      (service) =>
        !this.#isHealthy(service) && (this.#health.get(service)?.failures ?? 0) >= failuresMax,
    );
  }
}
