// Encodes and decodes a session's MessagePack frames. Incoming frames are validated here and trusted later.
//
// A message of an unknown kind is skipped, because it may come from a newer master. A malformed message of a
// known kind closes the connection.

import { Encoder } from "@msgpack/msgpack";
import { z } from "zod";
import { ExactDecoder } from "../../lib/msgpack.ts";
import { blobOrders } from "../../protocol/data/blob-messages.ts";
import { limits } from "../../protocol/limits.ts";
import { byKind, isValid, whole, type Valid } from "../../protocol/message-schema.ts";
import {
  orderLevelMin,
  type Frame,
  type JobKind,
  type MasterMessage,
  type MasterRun,
  type SentMessage,
  type WorkerMessage,
} from "../../protocol/messages.ts";
import { expandRun, type RunTexts } from "../../protocol/run-message.ts";
import { all, jobKind, labels } from "../../protocol/session/from-master.ts";
import { withResults } from "./splice.ts";

/** The bytes are not a valid frame. */
export class FrameError extends Error {
  override readonly name = "FrameError";
}

/** The order comes from a cluster whose feature level is too low for this worker. */
export class LevelError extends Error {
  override readonly name = "LevelError";
}

const frameSchema = z.tuple([whole, whole, z.array(z.unknown())]);
const schemas = byKind([...all, ...blobOrders]);

const encoder = new Encoder({ ignoreUndefined: true });
const decoder = new ExactDecoder({
  maxBinLength: limits.frameBytesMax,
  maxStrLength: limits.frameBytesMax,
  maxArrayLength: 1_000_000,
  maxMapLength: 65_536,
  maxExtLength: 1_024,
});

export function encodeFrame(frame: Frame<WorkerMessage>): Uint8Array {
  // The copy comes from Node's pool if it is small, which saves an allocation outside the heap.
  return Buffer.from(encoder.encodeSharedRef(frame));
}

/** `arrivalOf` returns the frame's arrival time, which `expandRun` needs. */
export function decodeFrame(
  bytes: Uint8Array,
  arrivalOf?: (ack: number) => number | undefined,
): Frame<MasterMessage> {
  const frame = decode(bytes);
  if (!isValid(frameSchema, frame)) throw new FrameError("not a frame");
  const [n, ack, messages] = frame;
  const known = messages.filter((message) => isMessage(message));
  const wall = arrivalOf?.(ack);
  return [n, ack, known.map((one) => (one.kind === "run" ? expand(one, wall) : one))];
}

function isMessage(value: unknown): value is SentMessage {
  const kind: unknown = Object(value).kind;
  if (typeof kind !== "string") throw new FrameError("a message without a kind");
  const schema = schemas.get(kind);
  if (schema && !isValid(schema, value)) throw new FrameError(`a malformed ${kind}`);
  return schema !== undefined;
}

function expand(run: MasterRun, arrivedWall: number | undefined): MasterMessage {
  try {
    return expandRun(run, runTexts, arrivedWall);
  } catch (error) {
    if (error instanceof LevelError) throw error;
    throw new FrameError("a malformed run", { cause: error });
  }
}

/** Nearly every message repeats the job kinds of the previous one. With this cache, their jobs share one object. */
const parsedKinds = new Map<string, JobKind>();
const kindCharsMax = 4 * 1024 * 1024;
let kindChars = 0;

/**
 * The fields that `expandRun` and `asHosted` set in their copies of a kind. V8 copies an object twenty times faster if
 * it gains no field, and would otherwise turn one of this size into a hash table.
 */
// oxfmt-ignore
const laterFields: object = {
  number: 0, id: "", labels: undefined, createdWall: undefined, callerId: undefined,
  fresh: undefined, traceparent: undefined, tenant: undefined, perSlot: undefined, depth: undefined,
};

const runTexts: RunTexts = {
  kind(text) {
    const known = parsedKinds.get(text);
    if (known) return known;
    // The fields that the schema omits are trusted, as the master is.
    const kind = { ...laterFields, ...(parse(text, jobKind) as JobKind) };
    if (!(kind.featureLevel >= orderLevelMin)) throw new LevelError();
    if (kindChars > kindCharsMax) {
      parsedKinds.clear();
      kindChars = 0;
    }
    kindChars += text.length;
    parsedKinds.set(text, kind);
    return kind;
  },
  labels: (text) => parse(text, labels),
  withResults,
};

function parse<Schema extends z.ZodType>(text: string, schema: Schema): Valid<Schema> {
  const value: unknown = JSON.parse(text);
  if (!isValid(schema, value)) throw new TypeError("a field is missing or has the wrong type");
  return value;
}

function decode(bytes: Uint8Array): unknown {
  try {
    // Columns in a Buffer would be Buffers, whose methods are slower on short lines.
    return decoder.decode(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
  } catch (error) {
    throw new FrameError("not MessagePack", { cause: error });
  }
}

/** About how many bytes a message takes in a frame. */
export function messageBytes(message: WorkerMessage): number {
  switch (message.kind) {
    case "report":
      return message.blocks.reduce((sum, block) => sum + block.bytes.length + 32, 128);
    case "register":
      return message.reports.reduce(
        (sum, report) => sum + messageBytes(report),
        (message.manifest ? limits.manifestBytesMax : 0) +
          4_096 +
          (message.held.length + message.started.length) * 48,
      );
    case "progress":
      return (
        512 +
        message.started.length * 48 +
        (message.tasks.length + (message.steps?.length ?? 0)) * 128
      );
    case "logChunk":
      return message.bytes.length + 256;
    case "have":
      return 256 + message.hashes.length + message.gone.length + message.sizes.length * 9;
    case "release":
    case "spare":
      return 256 + message.hashes.length;
    case "stock":
      return 256 + message.fetching.length * 1_024;
    default:
      return 1_024;
  }
}
