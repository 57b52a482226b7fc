// Long polling for services and gateways: holds a request until something has happened.

import type { ServerResponse } from "node:http";
import type { ApiContext } from "../http/handler.ts";

export interface Wait {
  readonly ms: number;
  readonly response: ServerResponse;
}

/**
 * Calls `read` now and after each change, until it returns `done`. Returns the last result. The wait also ends when the
 * client disconnects, the term ends or the master stops.
 */
export async function waitUntilDone<Seen extends { readonly done: boolean }>(
  { master, clock, open }: ApiContext,
  { ms, response }: Wait,
  read: () => Seen | Promise<Seen>,
): Promise<Seen> {
  const wait = { isOver: ms === 0, wake: () => {} };
  const end = () => {
    wait.isOver = true;
    wait.wake();
  };
  const stops = [master.services.watch(() => wait.wake()), clock.after(ms, end), open.add(end)];
  response.on("close", end);
  try {
    for (;;) {
      // Listening begins before the read, so that a change during it is not missed.
      const changed = new Promise<void>((resolve) => (wait.wake = resolve));
      const seen = await read();
      if (seen.done || wait.isOver || !master.services.term) return seen;
      await changed;
    }
  } finally {
    for (const stop of stops) stop();
    response.off("close", end);
  }
}
