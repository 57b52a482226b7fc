// One bulk retry creates many jobs, so each gets its own key, derived from the request's key. These keys also show a
// new leader which jobs an earlier try has retried (K16).

import type { RequestKey } from "../../../../core/entry.ts";
import type { BulkView } from "../../../../protocol/routes/bulk-view.ts";
import { readState } from "../../../deciding/loop/propose.ts";
import type { ApiContext } from "../../http/handler.ts";
import { requestKey, type KeySource } from "../idempotency-key.ts";
import { isNotFound, readJob } from "../lookup.ts";

type Request = KeySource["request"];

/** `id` is that of the original job. */
export function bulkKeyOf(request: Request, id: string) {
  return (scope: string, content: Uint8Array): RequestKey | null => {
    const key = requestKey({ request, own: undefined, scope, content });
    return key && { kind: "user", key: scope + infixOf(key) + id, fingerprint: key.fingerprint };
  };
}

function infixOf(key: RequestKey): string {
  return ` all/${key.kind === "user" ? key.key : `${key.client}:${key.n}`}/`;
}

/** Returns the retries of a client's call that `listed` lacks. It scans all keys, so call it only for a resend. */
export async function earlierRetries(
  context: ApiContext,
  request: Request,
  listed: BulkView["items"],
): Promise<BulkView["items"]> {
  const key = requestKey({ request, own: undefined, scope: "", content: new Uint8Array(0) });
  if (!key) return [];
  const infix = infixOf(key);
  const retries = await readState(context.master, ({ userKeys }) => {
    const found = new Map<string, number>();
    for (const [text, { job, skipped }] of userKeys) {
      const at = text.indexOf(infix);
      if (at >= 0 && !skipped) found.set(text.slice(at + infix.length), job);
    }
    return found;
  });
  for (const { id } of listed) retries.delete(id);
  return Promise.all(
    [...retries].map(async ([id, job]) => ({ id, ok: true, job: await idIfKept(context, job) })),
  );
}

function idIfKept(context: ApiContext, number: number): Promise<string | undefined> {
  const idOf = (job: { readonly id: string }) => job.id;
  return readJob(context, number, idOf, idOf).catch((error: unknown) => {
    if (isNotFound(error)) return undefined;
    throw error;
  });
}
