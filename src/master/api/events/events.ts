// GET /v1/events: a page of the timeline, or a stream of the timeline and other topics (docs/reference/events.md).

import { SkeinError } from "../../../protocol/errors.ts";
import {
  formatPosition,
  parsePosition,
  positionPattern,
} from "../../../protocol/outcome-stream.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import { eventStreamType } from "../../../protocol/routes/content-types.ts";
import { afterIndex } from "../../storage/archive/timeline/timeline-order.ts";
import type { BodyStream } from "../http/body-stream.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { readListing } from "../http/list-query.ts";
import { unknownParameter } from "../http/query-names.ts";
import { streamResponse } from "../http/stream-response.ts";
import { findJob } from "../jobs/lookup.ts";
import { eventView, message, reset, tickOf } from "./messages.ts";
import type { EventStreams } from "./streams.ts";
import { parseTopics } from "./topics.ts";

export async function handleEvents(
  context: ApiContext,
  call: Call<"events">,
  streams: EventStreams,
): Promise<RouteResponse<"events">> {
  const { accept = "" } = call.request.headers;
  const isStream = accept.includes(eventStreamType);
  const { names, hint } = isStream ? onlyOfList : onlyOfStream;
  const wrong = names.find((name) => name in Object(call.request.query));
  if (wrong !== undefined) throw unknownParameter(wrong, hint);
  return isStream ? follow(context, call, streams) : list(context, call);
}

const onlyOfList = {
  names: ["limit", "cursor", "filter", "fields"],
  hint: "It applies only to the list of events. Select the events of a stream with topics.",
};
const onlyOfStream = {
  names: ["topics", "after", "journal"],
  hint: `It applies only to the stream, which requires Accept: ${eventStreamType}. Narrow the list with filter.`,
};

async function list(
  { master, clock, searches }: ApiContext,
  { query }: Call<"events">,
): Promise<RouteResponse<"events">> {
  const scope = { resource: "events", wall: clock.wall(), position: positionPattern } as const;
  const { limit, position, terms, next } = readListing(query, scope);
  const before = position === undefined ? undefined : parsePosition(position);
  const page = await searches.run(() =>
    master.archive.timeline({ limit: limit + 1, terms, ...(before && { before }) }),
  );
  const rows = page.rows.slice(0, limit);
  const last = rows.at(-1);
  const more = page.rows.length > limit && last;
  const nextCursor = more ? next(formatPosition(last)) : null;
  const { floor, total } = page;
  const partial = !more && floor.index > 0 ? { partial: partialText(floor) } : {};
  return { items: rows.map(eventView), total, nextCursor, ...partial };
}

function partialText(floor: Position): string {
  return `Rows up to batch ${floor.index} may be missing, because old rows are pruned.`;
}

async function follow(
  context: ApiContext,
  call: Call<"events">,
  streams: EventStreams,
): Promise<RouteResponse<"events">> {
  streams.checkRoom();
  const wanted = await parseTopics(call.query.topics, (ref) => findJob(context, ref));
  const asked = positionAsked(call);
  const options = {
    reply: call.reply,
    type: eventStreamType,
    headers: { "cache-control": "no-store", "x-accel-buffering": "no" },
    whenStopped: "end",
  } as const;
  return streamResponse(context, options, async (body) => {
    body.begin();
    const at = await startAt(context, call, asked);
    if (body.over) return;
    body.push(message("tick", tickOf(context.master), at.from));
    if (at.why !== undefined) {
      body.push(reset({ why: at.why, index: context.master.archive.added }, at.from));
    }
    // Subscribe before reading the current values, so that no change in between is missed.
    const leave = streams.add(body, wanted, at.from);
    try {
      for (const bytes of await streams.values(wanted)) if (!body.over) body.push(bytes);
      await ended(body);
    } finally {
      leave();
    }
  });
}

function ended(body: BodyStream): Promise<void> {
  return new Promise((resolve) => body.onStop(resolve));
}

// ── where to begin ───────────────────────────────────────────────────────────────────────

type RequestedPosition = { readonly at: Position | undefined } | { readonly garbage: true };

/** A malformed `after` throws `bad_request`. A malformed Last-Event-ID does not: a browser cannot fix it. */
function positionAsked({ query, request }: Call<"events">): RequestedPosition {
  const last = request.headers["last-event-id"];
  if (typeof last === "string" && last !== "") {
    const at = parsePosition(last);
    return at ? { at } : { garbage: true };
  }
  if (query.after === undefined) return { at: undefined };
  const at = parsePosition(query.after);
  if (!at) throw new SkeinError("bad_request", "after: a position must have the form index.n");
  return { at };
}

interface Begin {
  readonly from: Position;
  /** Why the stream cannot resume at the requested position. */
  readonly why?: string;
}

/** Starts from now if the position cannot be resumed. Pruned rows are detected later, when they are read. */
async function startAt(
  { master, reads }: ApiContext,
  { query }: Call<"events">,
  asked: RequestedPosition,
): Promise<Begin> {
  const now = () => afterIndex(master.archive.added);
  if ("garbage" in asked) return { from: now(), why: "Last-Event-ID is not a valid position." };
  const { at } = asked;
  if (at === undefined) return { from: now() };
  if (query.journal !== undefined && query.journal !== master.journal.journalId) {
    return { from: now(), why: `The position belongs to another journal, ${query.journal}.` };
  }
  const atLeast = at.n === 0 ? at.index - 1 : at.index;
  try {
    if (atLeast > master.archive.added) await reads.ready({ atLeast });
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    const why = `Batch ${atLeast} is not available: this master is at batch ${master.archive.added}.`;
    return { from: now(), why };
  }
  return { from: at };
}
