// A deletion that finds nothing in an archive with a gap must not say that the job is gone: other masters may have it.

import { SkeinError } from "../errors.ts";

/** `partial` says what the archive lacks. */
export function mayRemain(job: string, partial: string): SkeinError {
  return new SkeinError("archive_gone", `Cannot confirm that ${job} was deleted. ${partial}`, {
    hint: "Retry the delete once `skein status` no longer reports the gap in the archive.",
  });
}
