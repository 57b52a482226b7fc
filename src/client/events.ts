// Reads the event stream (docs/reference/events.md). Timeline rows arrive once and in order, even across reconnects and
// failovers. The other topics deliver their latest values.

import type { ChangedView, EventView, JobView, ResetView, TickView } from "../protocol/views.ts";
import type { OverviewBrief } from "../protocol/picture-views.ts";
import { resume, type ResumeOptions } from "./streams.ts";
import type { TransportResponse } from "./transport.ts";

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

export interface EventsPlace {
  readonly after: string | undefined;
  /** The journal that the position belongs to. */
  readonly journal: string | undefined;
}

export function clusterEvents(
  open: (place: EventsPlace) => Promise<TransportResponse>,
  options: EventsOptions,
): AsyncGenerator<ClusterEvent, void, undefined> {
  let { after } = options;
  let journal: string | undefined;
  return resume({
    open: () => open({ after, journal }),
    signal: options.signal,
    reader: () => {
      const messages = new MessageReader();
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

/** Parses server-sent events from chunks as they arrive. A proxy may have changed their spelling. */
export class MessageReader {
  readonly #decoder = new TextDecoder();
  /** The unfinished line, and the fields of the unfinished message. */
  #rest = "";
  #fields = new Map<string, string>();
  #isAfterReturn = false;

  *push(chunk: Uint8Array): Generator<ClusterEvent> {
    const text = this.#decoder.decode(chunk, { stream: true });
    if (text === "") return;
    // A chunk may end between the two characters of "\r\n".
    const from = this.#isAfterReturn && text.startsWith("\n") ? 1 : 0;
    this.#isAfterReturn = text.endsWith("\r");
    const [first = "", ...others] = text.slice(from).split(/\r\n?|\n/);
    const lines = [this.#rest + first, ...others];
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line !== "") this.#addField(line);
      else yield* this.#takeMessage();
    }
  }

  #addField(line: string): void {
    const [, name = "", value = ""] = /^([^:]*):? ?(.*)$/s.exec(line) ?? [];
    const before = name === "data" ? this.#fields.get(name) : undefined;
    this.#fields.set(name, before === undefined ? value : `${before}\n${value}`);
  }

  #takeMessage(): ClusterEvent[] {
    const [event, data, id] = ["event", "data", "id"].map((name) => this.#fields.get(name));
    this.#fields = new Map();
    if (event === undefined || data === undefined) return [];
    const message = { event, data: JSON.parse(data) as unknown, ...(id !== undefined && { id }) };
    // The master is trusted, and unknown kinds of events are passed through.
    return [message as ClusterEvent];
  }
}
