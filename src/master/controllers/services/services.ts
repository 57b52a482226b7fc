// A master's part in services. Calls never pass through a master. The leader sends gateways the locations of the
// replicas, and receives their call statistics. A standby knows only what the journal records.

import type { State } from "../../../core/state.ts";
import type { ServicesPorts } from "./service-ports.ts";
import { ServiceTerm } from "./service-term.ts";
import type { Load } from "./traffic.ts";

export class Services {
  readonly #ports: ServicesPorts;
  readonly #watchers = new Set<() => void>();
  #term: ServiceTerm | undefined;

  constructor(ports: ServicesPorts) {
    this.#ports = ports;
  }

  /** The value of `Skein-Key`. */
  get key(): string {
    return this.#ports.key;
  }

  /** Undefined unless this master leads. */
  get term(): ServiceTerm | undefined {
    return this.#term;
  }

  elected(state: State): void {
    this.#term?.end();
    this.#term = new ServiceTerm(this.#ports, state, () => this.#notify());
  }

  deposed(): void {
    const term = this.#term;
    this.#term = undefined;
    term?.end();
    this.#notify();
  }

  /** A standby has heard of no call. */
  loadOf(name: string): Load {
    const load = this.#term?.traffic.loadOf(name);
    return load ?? { calls: 0, waiting: 0, sockets: 0, lastCallAt: this.#ports.clock.now() };
  }

  /**
   * Calls `listener` whenever a service or a gateway may have changed, and when the term ends. Returns a function
   * that unsubscribes.
   */
  watch(listener: () => void): () => void {
    this.#watchers.add(listener);
    return () => void this.#watchers.delete(listener);
  }

  #notify(): void {
    for (const listener of [...this.#watchers]) listener();
  }
}
