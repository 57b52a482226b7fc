// The API's response schemas for kept values, and for the copies of stored payloads.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";

export const nameSchema = lazyObject(() => ({
  name: z.string(),
  kind: z.enum(["file", "folder", "value"]),
  /** The size of a file or directory. For a value: the size of its JSON and of all its files. */
  size: z.number(),
  files: z.int(),
  /** The name of the token that kept it. */
  by: z.string(),
  /** ISO 8601 times. `until` is null if the value is kept until it is removed. */
  kept: z.string(),
  until: z.string().nullable(),
}));
export type NameView = z.infer<typeof nameSchema>;

export const copiesSchema = lazyObject(() => ({
  hash: z.string(),
  /** Null if no copy has been reported. */
  size: z.number().nullable(),
  /** The connected workers and the masters that have a copy. */
  workers: z.array(z.string()),
  masters: z.array(z.string()),
  /** The workers that had a copy when they were last connected. */
  away: z.array(z.string()),
  /** Its location in the store, if any. All other copies are then caches. */
  store: z.enum(["database", "bucket"]).optional(),
}));
export type CopiesView = z.infer<typeof copiesSchema>;

export const nameDetailSchema = lazyObject(() => ({
  ...nameSchema.shape,
  /** The value's files, and the value itself if it is stored. `name` is null for the latter. */
  payloads: z.array(copiesSchema.extend({ name: z.string().nullable() })),
  /** The ids of at most 100 jobs that use one of these payloads, newest first. */
  jobs: z.array(z.string()),
}));
export type NameDetailView = z.infer<typeof nameDetailSchema>;

export const blobsSchema = lazyObject(() => ({
  /** False after an election, until all workers have listed their blobs. */
  complete: z.boolean(),
  names: z.int(),
  /** The blobs that are in use, and their size excluding extra copies. */
  blobs: z.int(),
  bytes: z.number(),
  /** The blobs that should have two copies and have one, and those that have none. */
  oneCopy: z.int(),
  noCopy: z.int(),
  /** At most 100 of those blobs. */
  atRisk: z.array(copiesSchema),
  /** With a store: the blobs, other than scratch data, that are not yet in the store. */
  unstored: z.int().optional(),
  /** The blob messages shown by `skein status`. */
  notes: z.array(z.string()),
  workers: z.array(
    z.object({
      id: z.string(),
      blobs: z.int(),
      bytes: z.number(),
      /** How many more bytes it can take. */
      roomBytes: z.number(),
      /** The bytes of blobs that it has sent and received since it started. */
      sentBytes: z.number(),
      receivedBytes: z.number(),
    }),
  ),
}));
export type BlobsView = z.infer<typeof blobsSchema>;

export const freedSchema = z.object({
  job: z.string(),
  /** The stored payloads that are freed, and the size of the blobs among them. */
  payloads: z.int(),
  bytes: z.number(),
  /** The payloads that are retained, because a name or another job uses them. */
  shared: z.int(),
});
export type FreedView = z.infer<typeof freedSchema>;
