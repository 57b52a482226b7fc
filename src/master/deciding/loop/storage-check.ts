// Reads the storage's identity before and after an election, so that no master unknowingly leads on a copy of the journal
// (X35).
//
// - The first read is recorded in the election, which reports lost commits if the identity differs from the recorded one.
// - The second read is needed because an election that is resent may land on a replica that was promoted meanwhile.
//   Its winner then does not lead. No batches are appended, and the next election reports the lost commits.
// - A standby cannot vouch for a promoted replica, because the leader may have acknowledged batches that neither has.
//   So it gives that leader time to reconnect and vouch (health/alerts/storage-watch.ts).

import { changedParts } from "../../../core/masters/storage.ts";
import type { State } from "../../../core/state.ts";
import type { StorageIdentity } from "../../../protocol/model/cluster.ts";
import type { LoopPorts } from "./loop-ports.ts";

/** Covers an append and a read that both time out on the old primary, and the pause before the leader's next try. */
export const vouchMs = 12_000;

export class StorageCheck {
  readonly #ports: Pick<LoopPorts, "clock" | "log" | "identify">;
  readonly #state: () => State;
  /**
   * The last batch that this process followed live, or 0. Batches that were loaded at the start do not count, because
   * after a start on a restored copy there is no leader to wait for.
   */
  #followed = 0;
  /** When a different storage identity was first seen after that batch. */
  #changedAt: number | undefined;
  #isConfirming = false;
  #failure = "";

  constructor(ports: Pick<LoopPorts, "clock" | "log" | "identify">, state: () => State) {
    this.#ports = ports;
    this.#state = state;
  }

  /** Call this for each batch of another master. */
  followed(index: number): void {
    this.#followed = index;
    this.#changedAt = undefined;
  }

  /** Yields the identity for the next election, or undefined if this master must try again later. */
  beforeElection(done: (found: StorageIdentity | undefined) => void): void {
    this.#read((found) => done(found && this.#awaitsLeader(found) ? undefined : found));
  }

  /** Calls `lead` if the storage is still the one that the state has recorded. Otherwise call this again. */
  afterElection(lead: () => void): void {
    if (this.#state().storage === null) return lead();
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    this.#read((found) => {
      this.#isConfirming = false;
      if (found && changedParts(this.#state(), found).length === 0) lead();
    });
  }

  #awaitsLeader(found: StorageIdentity): boolean {
    const [state, now] = [this.#state(), this.#ports.clock.now()];
    if (state.leader === null || state.index !== this.#followed) return false;
    if (changedParts(state, found).length === 0) return false;
    this.#changedAt ??= now;
    return now - this.#changedAt < vouchMs;
  }

  /** Yields undefined if the read fails, or if a batch arrives meanwhile, which may record a later identity. */
  #read(done: (found: StorageIdentity | undefined) => void): void {
    const { identify, log } = this.#ports;
    if (!identify) return done({});
    const { index } = this.#state();
    identify((found) => {
      if (!(found instanceof Error)) return done(this.#state().index === index ? found : undefined);
      if (found.message !== this.#failure)
        log.warn("failed to identify the journal's storage; retrying", { error: found.message });
      this.#failure = found.message;
      done(undefined);
    });
  }
}
