// Keeps the leader's record of addresses in PostgreSQL current, so that the database's URL is enough to find the cluster.
//
// The record stays when the last master stops. A stale private address is harmless, because the pin rejects other servers,
// and the master of a copy refuses the database's id (M12).

import type { Addresses } from "../../journal/postgres/memos.ts";
import { asError } from "../../lib/as-error.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { onEveryTick, restTickMs } from "../../lib/deadline.ts";
import type { Log } from "../../lib/log.ts";

export interface PublisherPorts {
  readonly clock: Clock;
  readonly log: Pick<Log, "warn">;
  /** Returns undefined unless this master leads. */
  readonly current: () => Addresses | undefined;
  readonly isDatabaseFailing: () => boolean;
  readonly write: (record: Addresses & { readonly revision: number }) => Promise<boolean>;
}

export class AddressPublisher {
  readonly #ports: PublisherPorts;
  readonly #cancel: CancelTimer;
  /** The record that the database is known to have, as JSON. */
  #published: string | undefined;
  #revision = 0;
  #isWriting = false;
  #hasWarned = false;
  #isStopped = false;

  constructor(ports: PublisherPorts) {
    this.#ports = ports;
    this.#cancel = onEveryTick(ports.clock, restTickMs, () => this.poll());
  }

  /** Writes the record if it has changed. */
  poll(): void {
    if (this.#isWriting || this.#isStopped) return;
    if (this.#ports.isDatabaseFailing()) {
      // A failover of the database may lose the last write.
      this.#published = undefined;
      return;
    }
    const record = this.#ports.current();
    if (record && JSON.stringify(record) !== this.#published) void this.#publish(record);
  }

  /** A write in progress ends when the journal is closed. */
  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  async #publish(record: Addresses): Promise<void> {
    const { write, log } = this.#ports;
    this.#isWriting = true;
    this.#published = undefined;
    try {
      const isWritten = await write({ ...record, revision: ++this.#revision });
      if (isWritten) this.#published = JSON.stringify(record);
      this.#hasWarned = false;
    } catch (error) {
      if (this.#hasWarned || this.#isStopped) return;
      this.#hasWarned = true;
      log.warn("failed to publish the masters' addresses; retrying", {
        why: asError(error).message,
      });
    } finally {
      this.#isWriting = false;
    }
  }
}
