// The routes for stored payloads, and for values that are kept under a name or saved by a task.

import { z } from "zod";
import { may } from "../access/may.ts";
import { hash, jobRef, page, pageQuery } from "../fields.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import { blobsSchema, copiesSchema, freedSchema } from "./data-views.ts";
import { nameDetailSchema, nameSchema } from "./data-views.ts";

const hashPath = z.object({ hash });
const namePath = z.object({ name: z.string() });
const stored = z.object({ hash, size: z.int() });
/** With `as=line`, the body is a line as for a task's input: JSON, or a reference to stored JSON. */
const as = z.literal("line").optional();
const smallPayload = z.base64().max(4 * Math.ceil(limits.blobBytesAbove / 3));
const hashList = new RegExp(`^[0-9a-f]{64}(?:,[0-9a-f]{64}){0,${limits.smallPayloadsMax - 1}}$`);
const ownNames = "A submitter may replace and remove only its own kept values.";

export const dataRoutes = {
  putPayload: {
    may: [...may.changeOwn, "worker"],
    summary: "Store bytes by their SHA-256; bundle=1 marks code, which stays with the masters",
    status: 201,
    params: hashPath,
    query: z.object({ bundle: z.enum(["0", "1"]).default("0") }),
    takes: ["application/octet-stream"],
    answer: stored,
  },
  postPayload: {
    may: [...may.changeOwn, "worker"],
    summary: "Store bytes without knowing their hash in advance",
    status: 201,
    takes: ["*/*"],
    answer: stored,
  },
  checkUpload: {
    may: [...may.changeOwn, "worker"],
    summary:
      "Check whether an upload is needed and fits; bytes already stored are retained for another hour",
    body: z.strictObject({ hash: hash.optional(), size: z.int().min(0).optional() }).default({}),
    answer: z.object({ stored: stored.nullable() }),
  },
  payload: {
    may: [...may.viewOwn, "worker"],
    summary: "Download stored bytes; supports Range",
    params: hashPath,
    gives: ["application/octet-stream"],
  },
  putSmallPayloads: {
    may: [...may.changeOwn, "worker"],
    summary: "Store several payloads of up to 64 KiB each, base64-encoded",
    body: z.strictObject({ payloads: z.array(smallPayload).max(limits.smallPayloadsMax) }),
    answer: z.object({ hashes: z.array(hash) }),
  },
  smallPayloads: {
    may: [...may.viewOwn, "worker"],
    summary: "Download several payloads of up to 64 KiB each in base64; others are omitted",
    query: z.strictObject({
      hashes: z
        .string()
        .regex(hashList, `at most ${limits.smallPayloadsMax} comma-separated hashes`),
    }),
    answer: z.object({ payloads: z.array(z.string()) }),
  },
  payloadCopies: {
    may: may.view,
    summary: "The machines that have a copy of stored bytes",
    params: hashPath,
    answer: copiesSchema,
  },
  blobs: {
    may: may.view,
    summary: "Storage used per worker, and the under-replicated blobs",
    answer: blobsSchema,
  },
  names: {
    may: may.view,
    summary: "Kept values, sorted by name",
    query: z.strictObject({
      limit: pageQuery.limit,
      cursor: pageQuery.cursor,
      fields: pageQuery.fields,
      prefix: z.string().optional(),
    }),
    answer: page(nameSchema),
  },
  kept: {
    may: [...may.view, "worker"],
    summary:
      "Download a kept file, a directory as a tar archive, or a value as JSON; supports Range",
    params: namePath,
    query: z.object({ as }),
    gives: ["application/octet-stream", "application/json", "application/x-ndjson"],
  },
  nameInfo: {
    may: may.view,
    summary: "Where a kept value is stored, and which jobs use it",
    params: namePath,
    answer: nameDetailSchema,
  },
  keep: {
    may: may.submit,
    only: ownNames,
    status: 201,
    summary:
      "Keep a JSON body as a value, and any other body as a file; for=90d sets an expiry, and replace=0 refuses an existing name",
    params: namePath,
    query: z.strictObject({
      as,
      for: z.string().max(32).optional(),
      replace: z.enum(["0", "1"]).optional(),
    }),
    takes: ["*/*"],
    answer: nameSchema,
  },
  removeName: {
    may: may.submit,
    only: ownNames,
    summary: "Remove a name; its files are retained while still referenced",
    params: namePath,
    answer: z.object({ name: z.string(), done: z.literal(true) }),
  },
  saved: {
    may: may.attempt,
    summary:
      "Download the task's last checkpoint, with its number in Skein-Step; 204 if there is none",
    query: z.object({ as }),
    gives: ["application/octet-stream", "application/json", "application/x-ndjson"],
  },
  save: {
    may: may.attempt,
    summary:
      "Save a checkpoint for the task's next attempt: a JSON body as a value, any other body as a file",
    params: z.object({ step: z.coerce.number().int().min(0) }),
    query: z.strictObject({ as }),
    takes: ["*/*"],
    answer: z.object({ step: z.int() }),
  },
  freeResults: {
    may: may.submit,
    only: "A submitter may change only its own jobs.",
    summary: "Free the stored inputs and results of a finished job",
    params: z.object({ job: jobRef }),
    answer: freedSchema,
  },
} as const satisfies Partial<RouteSpecs>;
