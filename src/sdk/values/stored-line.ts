// Writes the line that refers to a stored value. A master does not read the value, so the line lists the value's files.
// Otherwise they could be freed while a job or a name needs them.

import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { filesIn, type ReferenceLine } from "../../protocol/lines.ts";
import { fileTag } from "../../protocol/data/values.ts";

/**
 * @param what names the value in a refusal, such as "Input 3"
 * @throws SkeinError `too_large` if the value has too many files
 */
export function storedLine(json: Uint8Array, hash: string, what: string): string {
  const stored = { hash, size: json.length };
  const files = filesIn(json).map(fileTag);
  if (files.length === 0) return lineOf({ stored });
  if (files.length > limits.filesPerInputMax) {
    const message = `${what} contains ${files.length} files, more than ${limits.filesPerInputMax}.`;
    throw new SkeinError("too_large", message, {
      hint: "Store them as one directory with put({ path }), or pass results on as job.outputs.",
    });
  }
  // The names only improve messages, so they are omitted from a long list.
  const named = lineOf({ stored, files });
  if (named.length <= limits.inlineBytesMax) return named;
  const brief = files.map((file) => ({ $skein: file.$skein, hash: file.hash, size: file.size }));
  return lineOf({ stored, files: brief });
}

function lineOf(reference: ReferenceLine): string {
  return `@${JSON.stringify(reference)}`;
}
