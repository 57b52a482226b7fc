// Resumable streams of outcomes, results, logs and events. Each tracks its position and reconnects from there.

import type { FoundRecord } from "../protocol/log-record.ts";
import type * as OutcomeStream from "../protocol/outcome-stream.ts";
import type { OverviewBrief } from "../protocol/chart-views.ts";
import type { ChangedView, EventView, JobView, ResetView, TickView } from "../protocol/views.ts";
import type { TransportResponse } from "./transport.ts";
import { MessageReader } from "./message-reader.ts";
import { resume } from "./resume.ts";

/** Any outcome record except the heartbeat. */
export type OutcomeEvent = Exclude<OutcomeStream.OutcomeRecord, { kind: "pulse" }>;

export interface ResumeOptions {
  /** Ends the stream. */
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
    readonly unmasked?: boolean | undefined;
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
      records.unmasks = options.unmasked === true;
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

/** The data of each kind of event. */
export interface ClusterEventData {
  timeline: EventView;
  overview: OverviewBrief;
  job: JobView;
  jobs: ChangedView;
  workers: ChangedView;
  queues: ChangedView;
  masters: ChangedView;
  services: ChangedView;
  schedules: ChangedView;
  /** Sent every second. */
  tick: TickView;
  /** The missed events cannot be replayed, so reload your lists. */
  reset: ResetView;
}

export type ClusterEvent = {
  readonly [Kind in keyof ClusterEventData]: {
    readonly event: Kind;
    readonly data: ClusterEventData[Kind];
    /** The position to resume from. Only events that advance the position have one. */
    readonly id?: string;
  };
}[keyof ClusterEventData];

export interface EventsOptions extends ResumeOptions {
  /** timeline (the default), overview, jobs, job:ID, workers, queues, masters, services, schedules. */
  readonly topics?: readonly string[] | undefined;
  /** Resume after the event with this `id`. By default, the stream starts now. */
  readonly after?: string | undefined;
}

export interface EventsCursor {
  readonly after: string | undefined;
  /** The journal that the position belongs to. */
  readonly journal: string | undefined;
}

/**
 * Reads the event stream (docs/reference/events.md). Timeline rows arrive once and in order, even across
 * failovers. The other topics deliver their latest values.
 */
export function clusterEvents(
  open: (cursor: EventsCursor) => Promise<TransportResponse>,
  options: EventsOptions,
): AsyncGenerator<ClusterEvent, void, undefined> {
  let { after } = options;
  let journal: string | undefined;
  return resume({
    open: () => open({ after, journal }),
    signal: options.signal,
    reader: () => {
      const messages = new MessageReader<ClusterEvent>();
      return {
        *push(chunk) {
          for (const message of messages.push(chunk)) {
            after = message.id ?? after;
            if (message.event === "tick") journal = message.data.journal;
            yield message;
          }
        },
        // A master ends its streams when it stops, so always reconnect.
        done: () => false,
      };
    },
  });
}
