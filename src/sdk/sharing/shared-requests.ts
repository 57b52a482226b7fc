// The submits and waits of one process to one cluster. However many there are, they need about a dozen
// connections.

import { IdempotencyKeys, newClientId } from "../../client/keys.ts";
import type { Sharer } from "./sharer.ts";
import { setSharing } from "./sharing.ts";
import { SharedSubmits } from "./submits.ts";
import { SharedWaits } from "./waits.ts";

export class SharedRequests {
  readonly #submits: SharedSubmits;
  readonly #waits = new SharedWaits();

  constructor(keys = new IdempotencyKeys(newClientId())) {
    this.#submits = new SharedSubmits(keys);
  }

  add(sharer: Sharer): void {
    setSharing(sharer.client, {
      submit: (submit, options) => this.#submits.submit(sharer, submit, options),
      ended: (job, signal) => this.#waits.ended(sharer, job, signal),
    });
  }
}
