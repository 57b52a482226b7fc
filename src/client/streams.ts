// Resumable streams. Each tracks its position and reconnects from there.
//
// - Every item is yielded once and in order, however often the connection drops.
// - A dropped connection is not an error. Each reconnect is limited by the call's `retryMs`, and the stream
//   gives up after more than ten connections in a row that close immediately without data.

import { SkeinError } from "../protocol/errors.ts";
import type { FoundRecord } from "../protocol/log-record.ts";
import type * as OutcomeStream from "../protocol/outcome-stream.ts";
import type { TransportResponse } from "./transport.ts";
import { retryDelayMs, pause, abortReason } from "./wait.ts";

/** Any outcome record except the heartbeat. */
export type OutcomeEvent = Exclude<OutcomeStream.OutcomeRecord, { kind: "pulse" }>;

export interface Source<Item> {
  /** Opens the stream at the current position. */
  readonly open: () => Promise<TransportResponse>;
  /** Discards partial data and returns a reader for a new response body. */
  readonly reader: () => BodyReader<Item>;
  readonly signal: AbortSignal | undefined;
}

export interface BodyReader<Item> {
  /** Parses items from a chunk. The position advances as the items are consumed. */
  push(chunk: Uint8Array): Iterable<Item>;
  /** Whether the stream is complete, now that the body has ended properly or been cut off. */
  done(properly: boolean): boolean;
}

const barrenMax = 10;

export async function* resume<Item>(source: Source<Item>): AsyncGenerator<Item, void, undefined> {
  for (let barren = 0; ;) {
    const response = await source.open();
    const opened = performance.now();
    const reader = source.reader();
    let heard = false;
    let cause: unknown;
    try {
      for await (const chunk of response.body) {
        heard = true;
        yield* reader.push(chunk);
      }
      // The body is read to its end even after the last item, so that the connection can be reused.
      if (reader.done(true)) return;
    } catch (error) {
      if (source.signal?.aborted) throw abortReason(source.signal);
      if (error instanceof SkeinError) throw error;
      if (reader.done(false)) return;
      cause = error;
    }
    barren = heard || performance.now() - opened > 1_000 ? 0 : barren + 1;
    if (barren > barrenMax) {
      const text = `A stream was cut ${barren} times before its first byte.`;
      throw new SkeinError("unreachable", text, { cause });
    }
    await pause(retryDelayMs(barren), source.signal);
  }
}

export interface ResumeOptions {
  readonly signal?: AbortSignal | undefined;
}

/** Loaded when the first stream of outcomes opens. Most commands read none, and start faster without it. */
let outcomeStream: typeof OutcomeStream;

/** Outcome records after a position; with `follow` until the job has ended. */
export function outcomeEvents(
  open: (after: string | undefined) => Promise<TransportResponse>,
  options: ResumeOptions & { readonly after?: string | undefined; readonly follow: boolean },
): AsyncGenerator<OutcomeEvent, void, undefined> {
  let after = options.after;
  let over = false;
  return resume({
    open: async () => {
      outcomeStream ??= await import("../protocol/outcome-stream.ts");
      return open(after);
    },
    signal: options.signal,
    reader: () => {
      const { formatPosition, RecordReader } = outcomeStream;
      const records = new RecordReader();
      return {
        *push(chunk) {
          for (const record of records.push(chunk)) {
            if (record.kind === "pulse") continue;
            after = formatPosition(record.at);
            over = record.kind === "end";
            yield record;
          }
        },
        done: (properly) => over || (properly && !options.follow && records.idle),
      };
    },
  });
}

/** The lines of an NDJSON response, without their newlines. */
export function lines(
  open: (from: number) => Promise<TransportResponse>,
  options: ResumeOptions & { readonly from?: number | undefined },
): AsyncGenerator<string, void, undefined> {
  let from = options.from ?? 0;
  return resume({
    open: () => open(from),
    signal: options.signal,
    reader: () => {
      const decoder = new TextDecoder();
      let rest = "";
      return {
        *push(chunk) {
          const pieces = (rest + decoder.decode(chunk, { stream: true })).split("\n");
          rest = pieces.pop() ?? "";
          for (const line of pieces) {
            from++;
            yield line;
          }
        },
        done: (properly) => properly && rest === "",
      };
    },
  });
}

/**
 * Streams an attempt's output. Positions count the bytes of both stdout and stderr records, so both are
 * requested and the unwanted stream is dropped here.
 */
export async function* logRecords(
  open: (
    from: number,
    attempt: number | undefined,
    tail: number | undefined,
  ) => Promise<TransportResponse>,
  options: ResumeOptions & {
    readonly attempt?: number | undefined;
    readonly from?: number | undefined;
    readonly stream?: "stdout" | "stderr" | "both" | undefined;
    readonly tail?: number | undefined;
  },
): AsyncGenerator<FoundRecord, void, undefined> {
  let from = options.from ?? 0;
  let attempt = options.attempt;
  // `tail` applies only until the first record. After that, a reconnect resumes by position.
  let tail = options.tail;
  const wanted = options.stream ?? "both";
  // Most commands read no log, so they start without this module.
  const { LogRecordReader } = await import("../protocol/log-record.ts");
  yield* resume({
    open: async () => {
      const response = await open(from, attempt, tail);
      // Stay with the same attempt after a reconnect, even if a newer one has started.
      attempt ??= Number(response.header("skein-attempt")) || undefined;
      return response;
    },
    signal: options.signal,
    reader: () => {
      const records = new LogRecordReader(from);
      return {
        *push(chunk) {
          for (const record of records.push(chunk)) {
            from = record.end;
            tail = undefined;
            // Notices about missing output are delivered for either stream.
            if (record.missing || wanted === "both" || record.stream === wanted) yield record;
          }
        },
        done: (properly) => properly && records.idle,
      };
    },
  });
}
