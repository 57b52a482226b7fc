// Keeps idempotency keys valid across versions of Skein. A new version may bundle the same sources
// differently, because its own part of the bundle or its handling of class names changed. A program that is
// rerun with its old key must still find its job, so it submits with the hash of the existing bundle.

import type { CallOptions, Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { withoutClassNames } from "./class-names.ts";

/** After `key_reused`, returns the existing job's bundle hash if that has the same user code as `bundle`. */
export async function packedBefore(
  client: Client,
  error: unknown,
  bundle: Uint8Array,
  options: CallOptions,
): Promise<string | undefined> {
  if (!(error instanceof SkeinError && error.code === "key_reused")) return undefined;
  const { bundle: hash } = error.details;
  if (hash === undefined) return undefined;
  // If the old bundle is gone, it cannot be compared, and the refusal stands.
  const known = await client.payload(hash, options).catch(() => undefined);
  return known && ownCode(known) === ownCode(bundle) ? hash : undefined;
}

/** The user's code in a bundle, without Skein's part, esbuild's helpers, and the source map. */
function ownCode(bundle: Uint8Array): string {
  const text = withoutClassNames(Buffer.from(bundle).toString());
  // esbuild starts each module with a comment that holds its path. Text before the first one is not user
  // code.
  const [, ...modules] = text.replace(/\n\/\/# sourceMappingURL=.*\s*$/, "").split(/^(?=\/\/ )/m);
  return modules.filter((module) => !module.startsWith("// skein:in-task\n")).join("");
}
