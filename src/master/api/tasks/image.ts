// GET /v1/jobs/:job/tasks/:task/image: the first image in a task's result.
//
// A task chooses its names and bytes freely, so only the first bytes decide the type. The four types cannot
// carry a script. The master never decodes an image, and it searches a result without parsing it (K2).

import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { filesIn } from "../../../protocol/lines.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import { sizeText } from "../../../text/format.ts";
import { readStart, sendPayload } from "../data/downloads.ts";
import { answered, type ApiContext, type Call } from "../http/handler.ts";
import { checkArchived, findJob } from "../jobs/lookup.ts";
import { outcomeReason, storedOf } from "../jobs/outcome-json.ts";

/** The first bytes of each type, in hex. */
const signatures = Object.entries({
  "image/png": /^89504e470d0a1a0a/,
  "image/jpeg": /^ffd8ff/,
  "image/gif": /^474946383[79]61/,
  "image/webp": /^52494646.{8}57454250/,
});
const signatureBytes = 12;
/** A JSON string in base64 that begins as one of them does, and is long enough for an image. */
const inBase64 = /(?<!\\)"((?:iVBO|\/9j\/|R0lG|UklG)[A-Za-z\d+/]{28}[A-Za-z\d+/]*)={0,2}"/g;
const imageName = /\.(?:png|jpe?g|gif|webp)$/i;

const headers = {
  "cache-control": "private, no-cache",
  "content-security-policy": "default-src 'none'; sandbox",
};

type Image =
  | { readonly kind: "inline"; readonly type: string; readonly bytes: Buffer }
  | { readonly kind: "stored"; readonly type: string; readonly hash: string };

type Read = (hash: string, length: number) => ReturnType<typeof readStart>;

export async function handleTaskImage(
  context: ApiContext,
  call: Call<"taskImage">,
): Promise<typeof answered> {
  const { params, request, reply } = call;
  const left = new AbortController();
  reply.raw.once("close", () => left.abort());
  const job = await findJob(context, params.job);
  await checkArchived(context, job);
  const { outcome } = await context.master.archive.task(job, params.task);
  if (!outcome) {
    const message = `Task ${params.job}/${params.task} has not finished, or does not exist.`;
    throw new SkeinError("not_found", message, { hint: `See \`skein task list ${params.job}\`.` });
  }
  const read: Read = (hash, length) =>
    readStart(context.master, request, { hash, length, signal: left.signal });
  const image = await imageOf(outcome, read).catch((error: unknown) => {
    // The dashboard aborts its requests for images that have scrolled out of view, which is not an error.
    if (!left.signal.aborted) throw error;
  });
  if (left.signal.aborted || reply.sent) reply.hijack();
  else if (image?.kind === "stored") await sendPayload(context, call, { ...image, headers });
  else if (image) await reply.headers(headers).type(image.type).send(image.bytes);
  else await reply.code(204).send();
  return answered;
}

async function imageOf(outcome: OutcomeItem, read: Read): Promise<Image | undefined> {
  if (outcomeReason(outcome.code).state !== "succeeded") return undefined;
  const stored = storedOf(outcome);
  if (!stored) return imageIn(Buffer.from(outcome.value), read);
  if (stored.encoding === "bytes") return storedImage(stored.hash, read);
  checkSize("result", stored.size, limits.searchedResultBytesMax);
  return imageIn((await read(stored.hash, stored.size)).bytes, read);
}

async function imageIn(json: Buffer, read: Read): Promise<Image | undefined> {
  const inline = inlineImage(json);
  // A name never decides the type. It only says which of many files are worth a read.
  const files = filesIn(json.subarray(0, inline?.at))
    .filter(({ encoding, size }) => encoding === "bytes" && size >= signatureBytes)
    .filter(({ name }, position) => position < limits.imageFilesMax / 2 || imageName.test(name));
  for (const { hash } of files.slice(0, limits.imageFilesMax)) {
    const image = await storedImage(hash, read);
    if (image) return image;
  }
  return inline;
}

function inlineImage(json: Buffer): (Image & { readonly at: number }) | undefined {
  for (const { 1: text = "", index: at } of json.toString("latin1").matchAll(inBase64)) {
    const bytes = Buffer.from(text, "base64");
    const type = typeOf(bytes);
    if (type !== undefined) return { kind: "inline", type, bytes, at };
  }
  return undefined;
}

async function storedImage(hash: string, read: Read): Promise<Image | undefined> {
  const { bytes, size } = await read(hash, signatureBytes);
  const type = typeOf(bytes);
  if (type === undefined) return undefined;
  checkSize("image", size, limits.imageBytesMax);
  return { kind: "stored", type, hash };
}

function typeOf(bytes: Buffer): string | undefined {
  const start = bytes.toString("hex", 0, signatureBytes);
  return signatures.find(([, signature]) => signature.test(start))?.[0];
}

function checkSize(what: string, size: number, max: number): void {
  if (size <= max) return;
  const message = `The ${what} is ${sizeText(size)}, which exceeds the preview limit of ${sizeText(max)}.`;
  throw new SkeinError("too_large", message, { hint: "Download it with `skein data get`." });
}
