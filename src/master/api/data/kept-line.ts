// The line that stands for a kept value in the journal. As for a task's input, it is JSON or a reference to
// stored JSON.

import { isUtf8 } from "node:buffer";
import { z } from "zod";
import type { KeptValue } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import type { BlobId } from "../../../payloads/blobs/blob-files.ts";
import type { NameView } from "../../../protocol/data/data-views.ts";
import { isFileName, type FileRef } from "../../../protocol/data/values.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { hash } from "../../../protocol/fields.ts";
import { filesIn, isReferenceLine } from "../../../protocol/lines.ts";
import type { MemoryClaim } from "../http/request-memory.ts";
import { parseJson, schemaError } from "../http/validation.ts";

export interface KeptLine {
  /** The JSON of the value, if it is too long for the line. */
  readonly stored: BlobId | undefined;
  readonly files: readonly FileRef[];
  /** The value is this file or folder, and nothing else. */
  readonly file: FileRef | undefined;
}

const referenceSchema = z.strictObject({
  stored: z.object({ hash, size: z.int().min(0) }),
  files: z.array(z.unknown()).optional(),
});

/** @throws SkeinError if the line is a reference to anything but stored JSON */
export function readLine(line: string): KeptLine {
  const bytes = Buffer.from(line);
  const files = filesIn(bytes);
  if (!isReferenceLine(bytes)) {
    const isFile = /^\{\s*"\$skein"\s*:\s*"File"/.test(line);
    return { stored: undefined, files, file: isFile ? files[0] : undefined };
  }
  const parsed = referenceSchema.safeParse(parseJson(bytes.subarray(1)));
  if (!parsed.success) throw schemaError("invalid", "The reference", parsed.error);
  return { stored: parsed.data.stored, files, file: undefined };
}

/** The hashes of the stored JSON and of the files. */
export function payloadsOf({ stored, files }: KeptLine): string[] {
  return [...(stored ? [stored] : []), ...files].map((one) => one.hash);
}

/** Checks JSON from a client and puts it on one line. It is not rewritten, so long numbers keep their digits. */
export function jsonLine(bytes: Buffer, claim: MemoryClaim): string {
  const text = bytes.toString().trim();
  if (!isUtf8(bytes) || text === "") {
    throw new SkeinError("bad_request", "The body is not valid JSON.", {
      hint: "To store it as a file, use a different Content-Type.",
    });
  }
  // The text itself is kept, so long numbers need no second parse.
  claim.holdJson(text, () => false);
  parseJson(Buffer.from(text));
  claim.releaseJson();
  const bad = filesIn(bytes).find(({ name }) => !isFileName(name));
  if (bad) {
    throw new SkeinError("invalid", `${JSON.stringify(bad.name)} is not a valid file name.`, {
      hint: 'Use a name without ".." or a leading "/".',
    });
  }
  return text.replace(/[\r\n]\s*/g, "");
}

export function nameView(kept: Omit<KeptValue, "namespace" | "payloads">): NameView {
  const { stored, files, file } = readLine(kept.value);
  const ownBytes = file ? 0 : (stored?.size ?? Buffer.byteLength(kept.value));
  return {
    name: kept.name,
    kind: file ? (file.encoding === "tar" ? "folder" : "file") : "value",
    size: files.reduce((sum, { size }) => sum + size, ownBytes),
    files: files.length,
    by: kept.by,
    kept: new Date(kept.keptWall).toISOString(),
    until: iso(kept.untilWall),
  };
}
