// GET /v1/jobs/:job/outcomes: task outcomes in the order recorded. The SDK gets the journal's blocks
// verbatim. With Accept: application/x-ndjson, each outcome is one line:
//
//   {"task":3,"attempt":1,"state":"succeeded","reason":"succeeded","runMs":1.5,"value":…}
//
// A failure has "error":{…} instead of "value", and a stored value has "stored":{hash,size,encoding}. A result
// that could not be stored has "unusable":"the reason".

import type { FastifyRequest } from "fastify";
import { onInterval } from "../../../lib/deadline.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { pulseMs } from "../../../protocol/headers/own-headers.ts";
import { taskState } from "../../../protocol/model.ts";
import { decodeOutcomes, outcomeItem, storedHashes } from "../../../protocol/outcome-block.ts";
import { encodeRecord, parsePosition } from "../../../protocol/outcome-stream.ts";
import { outcomeStreamType } from "../../../protocol/routes/content-types.ts";
import { ByteWriter } from "../../../protocol/varint.ts";
import type { RecordedBlock } from "../../storage/archive/archive.ts";
import type { BodyStream } from "../http/body-stream.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { pulseHeaders, streamResponse } from "../http/stream-response.ts";
import { checkArchived, findJob } from "./lookup.ts";
import { OutcomeFeed, type FeedItem } from "./outcome-feed.ts";
import { outcomeLine } from "./outcome-json.ts";
import { parkedNotice } from "./parked-notice.ts";
import { parkedError } from "../../../protocol/parked-error.ts";

const linesType = "application/x-ndjson";
const start = { index: 0, n: 0 };

/** A wire format of the stream. */
interface Format {
  readonly type: string;
  readonly blocks: (blocks: readonly RecordedBlock[]) => Uint8Array;
  readonly end: (end: Extract<FeedItem, { kind: "end" }>) => Uint8Array;
  /** The heartbeat. Undefined if a reader would mistake any bytes for an outcome. */
  readonly pulse: Uint8Array | undefined;
}

export async function handleOutcomes(
  context: ApiContext,
  call: Call<"outcomes">,
): Promise<RouteResponse<"outcomes">> {
  const { params, query, request, reply } = call;
  const after = query.after === undefined ? start : parsePosition(query.after);
  if (!after) throw new SkeinError("bad_request", "after: a position must have the form index.n");
  const format = noting(context, call, wantsLines(request) ? lineFormat : blockFormat);
  await context.reads.checkReached(after.index);
  const job = await findJob(context, params.job);
  await checkArchived(context, job);
  const follow = query.follow === "1";
  const headers = format.pulse ? pulseHeaders : {};
  // A clean end is safe: a follower that gets no end record resumes at any master.
  const options = { reply, type: format.type, headers, whenStopped: "end" } as const;
  return streamResponse(context, options, async (body) => {
    const { master } = context;
    const release = context.watch.hold(job);
    const isStuck = () => {
      const parked = query.unlessParked === "1" ? parkedNotice(master, job) : undefined;
      // An error can be sent only before the response has begun. Otherwise the reader gets the error when it resumes.
      if (parked && !body.hasBegun) throw parkedError(parked);
      return parked !== undefined;
    };
    const feed = new OutcomeFeed({
      master,
      job,
      after,
      follow,
      isStuck,
      onWait: () => body.begin(),
    });
    const stopPulse = onInterval(context.clock, pulseMs, () => heartbeat(body, format));
    body.onStop(() => feed.stop());
    try {
      await copy(feed, format, body);
    } finally {
      stopPulse();
      feed.stop();
      release();
    }
  });
}

/** Lets an app fetch the stored results whose hashes this stream sends it, even after their job has left the state (D20). */
function noting({ master }: ApiContext, { bearer }: Call<"outcomes">, format: Format): Format {
  if (!bearer.scope) return format;
  const blocks: Format["blocks"] = (all) => {
    for (const { block } of all) master.appPayloads.note(bearer.scope, storedHashes(block));
    return format.blocks(all);
  };
  return { ...format, blocks };
}

function wantsLines({ headers }: FastifyRequest): boolean {
  const { accept = "" } = headers;
  return accept.includes(linesType) || (accept.includes("json") && !accept.includes("vnd.skein"));
}

async function copy(feed: OutcomeFeed, format: Format, body: BodyStream): Promise<void> {
  for (;;) {
    const item = await feed.next();
    if (item.kind === "idle") return;
    if (item.kind === "end") {
      await body.write(format.end(item));
      return;
    }
    await body.write(format.blocks(item.blocks));
  }
}

function heartbeat(body: BodyStream, format: Format): void {
  // Every write holds whole records, so a heartbeat never splits one.
  if (!format.pulse || body.over || !body.hasBegun || body.waiting > 0) return;
  // If the reader has just disconnected, the next write notices.
  body.write(format.pulse)?.catch(() => {});
}

const blockFormat: Format = {
  type: outcomeStreamType,
  blocks: (blocks) => Buffer.concat(blocks.flatMap((one) => [blockHead(one), one.block])),
  end: ({ at, state }) => encodeRecord({ kind: "end", at, state: taskState[state] }),
  pulse: encodeRecord({ kind: "pulse" }),
};

/** Encodes a block record's header. The block itself follows verbatim. */
function blockHead({ index, n, block }: RecordedBlock): Uint8Array {
  const writer = new ByteWriter(32);
  writer.byte(1);
  writer.varint(index);
  writer.varint(n);
  writer.varint(block.length);
  return writer.done();
}

const lineFormat: Format = {
  type: linesType,
  blocks: (blocks) => Buffer.from(blocks.map(linesOf).join("")),
  end: () => new Uint8Array(0),
  // Every line must be JSON. An empty line would break many readers.
  pulse: undefined,
};

function linesOf({ block }: RecordedBlock): string {
  const columns = decodeOutcomes(block);
  let lines = "";
  for (let i = 0; i < columns.count; i++) lines += `${outcomeLine(outcomeItem(columns, i))}\n`;
  return lines;
}
