// Adds the first input and the error to each job of a list, because those tell small jobs apart.

import { shownInput } from "../../../protocol/data/decode.ts";
import { mayHaveTags } from "../../../protocol/data/values.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { Archive } from "../../storage/archive/archive.ts";

const charsMax = 200;

export async function withPreviews(
  archive: Pick<Archive, "jobPreviews">,
  jobs: readonly JobView[],
): Promise<JobView[]> {
  const previews = await archive.jobPreviews(jobs.map(({ number }) => number));
  return jobs.map((job, place) => {
    const { input, failure, retried } = previews[place] ?? {};
    const inputText = input?.length ? previewOf(input.subarray(0, -1)) : undefined;
    // A failed attempt explains only a job that is still being retried.
    const error = failure ?? (job.ended === null ? retried : undefined);
    return { ...job, ...(inputText !== undefined && { inputText }), ...(error && { error }) };
  });
}

/** Returns undefined for a command without an input, and for a reference. */
export function previewOf(line: Uint8Array): string | undefined {
  if (isReferenceLine(line)) return undefined;
  // A character has at most four bytes. A truncated character is dropped.
  const start = Buffer.from(line.subarray(0, 4 * charsMax)).toString("utf8");
  const text = mayHaveTags(start) ? shownInput(Buffer.from(line).toString()) : start;
  return text === "null" ? undefined : text.slice(0, charsMax).replace(/\uFFFD$/, "");
}
