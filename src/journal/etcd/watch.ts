// Watches the head key and notifies a follower when the journal may have grown.
//
// - The follower is also notified each time the watch is established, because it may have missed changes. So
//   a watch never starts at a past revision, and compaction cannot break it.
// - A watch is reopened with backoff until its owner cancels it.

import { backoffMs } from "../../lib/backoff.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { JournalHalt } from "../halt.ts";
import type { EtcdClient } from "./client.ts";
import { methods, watchEnded, watchKey } from "./messages.ts";

const backoff = { firstMs: 50, maxMs: 1_000 };

export function followKey(
  client: EtcdClient,
  { key, clock, notify }: { key: string; clock: Clock; notify: () => void },
): () => void {
  let ended = false;
  let tries = 0;
  let end: () => void = () => {};
  let cancel: CancelTimer = () => {};

  const again = () => {
    if (ended) return;
    cancel();
    cancel = clock.after(backoffMs(tries++, backoff), () => void open());
  };
  const onMessage = (message: Buffer) => {
    if (ended) return;
    if (watchEnded(message) !== undefined) return end();
    tries = 0;
    notify(); // The first message only confirms the watch, but changes may have been missed.
  };
  const open = async () => {
    try {
      end = await client.stream(methods.watch, watchKey(key), { onMessage, onEnd: again });
      if (ended) end();
    } catch (error) {
      // A halt is final. The follower gets it on its next read.
      if (!(error instanceof JournalHalt)) again();
    }
  };

  void open();
  return () => {
    ended = true;
    cancel();
    end();
  };
}
