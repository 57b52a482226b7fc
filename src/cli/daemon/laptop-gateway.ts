// The gateway of `skein up`. It starts with the first service, so a cluster that only runs jobs opens no further
// port and has no further process.

import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import type { Child } from "./children.ts";
import type { Service } from "./supervisor.ts";

const waitMs = 30_000;
/**
 * The poll interval for a standby, which does not hold a long poll. This plus a gateway's startup takes about as long as
 * a replica's startup.
 */
const pollMs = 250;

/** Resolves when the cluster has a service, which may be in its journal already. Rejects only on an abort. */
export async function firstService(client: Client, signal: AbortSignal): Promise<void> {
  for (;;) {
    // The call fails while a master is being restarted.
    const page = await client.services({ signal, retryMs: 0, waitMs }).catch(() => undefined);
    signal.throwIfAborted();
    if (page && page.items.length > 0) return;
    await delay(pollMs, signal);
  }
}

export class Gateway implements Service {
  readonly kind = "gateway";
  readonly id: string;
  child: Child;
  #port: number | undefined;
  readonly #start: (port: number | undefined) => Child;

  constructor(id: string, port: number | undefined, start: (port: number | undefined) => Child) {
    this.id = id;
    this.#port = port;
    this.#start = start;
    this.child = this.#begin();
  }

  /** Restarts on the same port, where browsers and programs expect the gateway. */
  startAgain(): Child {
    this.child = this.#begin();
    return this.child;
  }

  #begin(): Child {
    const child = this.#start(this.#port);
    child.ready.then(
      ({ url = "" }) => (this.#port = Number(new URL(url).port || 80)),
      () => {}, // the supervisor reports the exit
    );
    return child;
  }
}
