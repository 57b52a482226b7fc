// A key stands for a job whose code was packed by some version of Skein. The next version may pack the same sources
// otherwise: its own part of a bundle has changed, or its way of naming classes. The program that is run again with
// its old key must find its job then, as it would have before; so it names the bundle that is there already.

import type { CallOptions, Client } from "../client/index.ts";
import { SkeinError } from "../protocol/errors.ts";
import { withoutClassNames } from "./class-names.ts";

/** The bundle of the job that a refused key stands for, if it holds the same code as `bundle`; else undefined. */
export async function packedBefore(
  client: Client,
  error: unknown,
  bundle: Uint8Array,
  options: CallOptions,
): Promise<string | undefined> {
  if (!(error instanceof SkeinError && error.code === "key_reused")) return undefined;
  const { bundle: hash } = error.details;
  if (hash === undefined) return undefined;
  // What has left the cluster cannot be compared: the refusal stands.
  const known = await client.payload(hash, options).catch(() => undefined);
  return known && ownCode(known) === ownCode(bundle) ? hash : undefined;
}

/** What a bundle holds besides Skein's part, esbuild's helpers and the source map. */
function ownCode(bundle: Uint8Array): string {
  const text = withoutClassNames(Buffer.from(bundle).toString());
  // Before each module esbuild writes a comment with its path; what stands before the first is not the user's.
  const [, ...modules] = text.replace(/\n\/\/# sourceMappingURL=.*\s*$/, "").split(/^(?=\/\/ )/m);
  return modules.filter((module) => !module.startsWith("// skein:in-task\n")).join("");
}
