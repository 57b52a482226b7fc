// A deletion that finds nothing in an archive with a gap must not say that the job is gone: other masters may have it.

import { SkeinError } from "../errors.ts";

/** `partial` says what the archive lacks. */
export function mayRemain(job: string, partial: string): SkeinError {
  return new SkeinError("archive_gone", `It is not known whether ${job} is gone. ${partial}`, {
    hint: "Let a master with a whole archive lead, and delete it again: `skein master step-down`.",
  });
}
