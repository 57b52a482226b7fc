// What a worker knows about an attempt besides its outcome. It travels beside the outcome block, because released
// clients reject a longer block.

import { z } from "zod";
import type { KeptAttempt } from "../model.ts";
import { devicesSchema, hash } from "../fields.ts";
import { jobIdPattern } from "../ids.ts";
import { unstoredReasons } from "./cache.ts";
import { attemptUseSchema } from "./use-view.ts";

const whole = z.int().min(0);
const jobId = z.string().regex(jobIdPattern);

/** The key has two hashes, so that a cache miss can report whether the code or the input has changed. */
export const cacheKeySchema = z.strictObject({ code: hash, input: hash });
export type CacheKey = z.infer<typeof cacheKeySchema>;

/** The task that computed a result, and when that was recorded. */
export const originSchema = z.strictObject({ job: jobId, task: whole, wall: whole });
export type CacheOrigin = z.infer<typeof originSchema>;

/** `job` has the result that came closest. */
export const missSchema = z.strictObject({
  why: z.enum(["input", "code", "age", "asked", "files", "unanswered"]),
  job: jobId.optional(),
});
export type CacheMiss = z.infer<typeof missSchema>;

const namedFileSchema = z.strictObject({
  /** As the command spells it. The values of its variables may be secret. */
  name: z.string(),
  isOnPath: z.literal(true).optional(),
  /** Other tasks name it too. */
  isShared: z.literal(true).optional(),
  /** Absent if the task has deleted the file. */
  stamp: z.string().optional(),
  hash: z.string().optional(),
  /** An `output` was created during the task or follows `>`. Any other file can have `changed` during the task. */
  write: z.enum(["output", "changed"]).optional(),
});
export type NamedFile = z.infer<typeof namedFileSchema>;

export const namedFilesSchema = z.strictObject({
  host: z.string(),
  files: z.array(namedFileSchema).readonly(),
});
export type NamedFiles = z.infer<typeof namedFilesSchema>;

/** Older masters reject `named`, and the reason "files" for a result that is not cached. */
export const namedFilesLevel = 12;

export const factsSchema = z.strictObject({
  task: whole,
  attempt: whole,
  use: attemptUseSchema.optional(),
  devices: devicesSchema.optional(),
  /** From feature level 12: the files of a command that has not succeeded, as a `KeptPayload`. */
  kept: z.strictObject({ hash, size: whole, isResult: z.literal(true).optional() }).optional(),
  /** The leader adds this, so that the archive finds such an attempt without reading all failures. */
  outOfMemory: z.literal(true).optional(),
  /** For a success of a map: the worker's files that its command names (K17). */
  named: namedFilesSchema.optional(),
  /** A success of a cached job has either `origin` or `miss`. */
  cache: z
    .strictObject({
      key: cacheKeySchema,
      origin: originSchema.optional(),
      miss: missSchema.optional(),
      unstored: z.enum(unstoredReasons).optional(),
    })
    .optional(),
});
export type AttemptFacts = z.infer<typeof factsSchema> & {
  /** For an input that a resumed map has skipped: the task that ran it. No worker may report this. */
  readonly reusedFrom?: { readonly job: string; readonly task: number };
  /** Only for `wholeJob`. */
  readonly keptBy?: KeptAttempt;
};
