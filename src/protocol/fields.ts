// The schemas of fields and lists that are shared by the API's routes.

import { z } from "zod";
import { callerNameProblem, concurrencyKeyProblem } from "./model/caller-names.ts";
import { workerIdPattern, hashPattern, jobPrefixPattern, namePattern } from "./ids.ts";
import { lazyObject } from "./lazy-object.ts";
import { limits } from "./limits.ts";

const nameRule = `letters, digits and _ . : @ # -, at most ${limits.nameCharsMax}`;
export const name = z.string().regex(namePattern, nameRule);
const checkedBy = (problemOf: typeof callerNameProblem) =>
  z.string().check(({ value, issues }) => {
    const problem = problemOf(value);
    if (problem) issues.push({ code: "custom", input: value, message: problem.why });
  });
export const callerName = checkedBy(callerNameProblem);
export const concurrencyKey = checkedBy(concurrencyKeyProblem);
/** The name or version of an app. It may be the name of a package, such as @acme/shop. */
export const appLabel = z
  .string()
  .regex(
    new RegExp(`^[!-~]{1,${limits.appLabelCharsMax}}$`),
    `1 to ${limits.appLabelCharsMax} ASCII characters, without spaces`,
  );
export const workerId = z.string().regex(workerIdPattern, nameRule);
export const labels = z
  .record(name, z.string().max(limits.labelCharsMax))
  .refine(
    (all) => Object.keys(all).length <= limits.labelsMax,
    `at most ${limits.labelsMax} labels`,
  );
/** The user's reason for a change, shown to other users. */
export const reason = z.string().max(limits.reasonCharsMax).optional();
export const flag = z
  .enum(["true", "false"])
  .transform((word) => word === "true")
  .optional();
export const milliseconds = z.int().min(0).max(limits.durationMaxMs);
export const hash = z.string().regex(hashPattern, "64 lower-case hex digits");
export const jobRef = z.string().regex(jobPrefixPattern, "a job id, or at least 4 digits of one");
/** A task and a caller's id. The handler checks the id, so that a wrong one gets the same sentence as in an enqueue. */
export const callerPath = z.object({ task: name, id: z.string() });

export const page = <T extends z.ZodType>(items: T) =>
  lazyObject(() => ({
    items: z.array(items),
    /** The number of matching items on all pages. */
    total: z.int(),
    nextCursor: z.string().nullable(),
    /** The reason that the items or the total are incomplete. */
    partial: z.string().optional(),
  }));
/** A page of a list whose total may be unknown. */
export const uncountedPage = <T extends z.ZodType>(items: T) =>
  lazyObject(() => ({ ...page(items).shape, total: z.int().nullable() }));
export const pageQuery = {
  limit: z.coerce.number().int().min(1).max(limits.pageItemsMax).default(100),
  cursor: z.string().optional(),
  /** Space-separated terms (see `filter.ts`). */
  filter: z.string().optional(),
  /** Comma-separated names of the fields to return. Defaults to all. */
  fields: z.string().max(1_000).optional(),
};
/** Rejects unknown parameters, because a misspelled one would silently list everything. */
export const listQuery = <Shape extends z.ZodRawShape>(shape: Shape) => z.strictObject(shape);

export const devicesSchema = z.record(
  z.string().max(128),
  z.array(z.string().max(128)).max(limits.devicesMax).readonly(),
);

export const taggedField = z.boolean().optional().meta({
  description:
    'If true, the value may contain tags other than files. Otherwise the key "$skein" is refused.',
});
