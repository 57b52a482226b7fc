// Starts and stops the snapshot thread, and brings its state up to an index (A4).
//
// The thread reads the batches from this master's history, a segment at a time. That costs the main thread and
// the journal's engine one read per segment, and works alike on every engine. The journal remains the authority:
// the thread applies a segment only if its hash chain ends in the journal's batch. Batches that the history has
// not written yet, has dropped or cannot supply come from the journal, through the main thread.

import { readBytesDefault, type Journal } from "../../../journal/journal.ts";
import type { Log } from "../../../lib/log.ts";
import { ThreadCaller } from "../../../lib/thread-calls.ts";
import { startThread } from "../../../lib/thread.ts";
import type { History } from "../history/history.ts";
import type { Segment } from "../history/segment.ts";
import type { SnapshotCalls } from "./snapshot-thread.ts";

export type SnapshotThread = ThreadCaller<SnapshotCalls, string>;

export interface FeedOptions {
  readonly thread: SnapshotThread;
  readonly journal: Pick<Journal, "read" | "readAfter" | "head">;
  readonly history: Pick<History, "segmentWith">;
  readonly log: Log;
  readonly signal: AbortSignal;
}

/** About this many batches pass through the main thread at a time, because requests wait meanwhile. */
const pageBatches = 64;

export function startSnapshotThread(name: string): SnapshotThread {
  const thread = startThread(new URL("./snapshot-thread.ts", import.meta.url), { name });
  return new ThreadCaller(thread, { decodeError: (why: string) => new Error(why) });
}

export async function stopSnapshotThread(thread: SnapshotThread): Promise<void> {
  // A thread that has died has no open file.
  await thread.call("close").catch(() => {});
  await thread[Symbol.asyncDispose]();
}

/** Feeds the thread the batches after `from`, until it reaches `upTo` or the signal aborts. */
export async function feedThread(options: FeedOptions, from: number, upTo: number): Promise<void> {
  const { thread, journal, history, signal } = options;
  let batchBytes = 1024;
  let unusableUpTo = 0;
  for (let at = from; at < upTo && !signal.aborted;) {
    const segment = at < unusableUpTo ? undefined : history.segmentWith(at + 1);
    if (segment) {
      const last = Math.min(segment.last, upTo);
      if (await feedSegment(options, segment, last)) at = last;
      else unusableUpTo = last;
      continue;
    }
    const read = await journal.readAfter(at, Math.min(readBytesDefault, pageBatches * batchBytes));
    const batches = read.filter((batch) => batch.index <= upTo);
    if (batches.length === 0) {
      if ((await journal.head()).index > at) continue; // A read may lag behind the head.
      throw new Error(`the journal has no batch ${at + 1}`);
    }
    const bytes = read.reduce((sum, { encoded }) => sum + encoded.length, 0);
    batchBytes = Math.ceil(bytes / read.length);
    at = await thread.call("fold", batches);
  }
}

/** Returns whether the thread has applied the segment up to `last`. If not, its state is unchanged. */
async function feedSegment(
  { thread, journal, log }: FeedOptions,
  segment: Segment,
  last: number,
): Promise<boolean> {
  const hash = (await journal.read(last))?.hash;
  if (hash === undefined) return false;
  const outcome = await thread.call("foldSegment", segment, { index: last, hash });
  if (outcome.kind === "unusable") {
    const { file } = segment;
    log.warn("history segment is unusable; reading the journal instead", {
      file,
      why: outcome.why,
    });
  }
  return outcome.kind === "folded";
}
