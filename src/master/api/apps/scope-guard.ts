// Limits a request with an app's token or a scoped task token before its handler runs (D18). It covers what the address
// and the query name. Jobs, tasks and payloads that a body names are checked where the body is read, with
// ../jobs/app-scope.ts and `AppPayloads`. ../tokens/app-routes.test.ts lists every route that admits an app.

import { maySetQueue, type AppScope } from "../../../protocol/access/app-scope.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import type { RouteName } from "../../../protocol/routes.ts";
import type { ApiContext, GuardedCall } from "../http/handler.ts";
import { looksBack } from "../http/reads.ts";
import { isObject } from "../http/validation.ts";
import { requireInScope } from "../jobs/app-scope.ts";
import { wholeId } from "../jobs/filter-terms.ts";
import { isNotFound, readJob } from "../jobs/lookup.ts";

const filtered: ReadonlySet<RouteName> = new Set(["jobs", "jobCounts", "jobErrors"]);

/**
 * It may rewrite the call's parameters and query, and returns a promise only if the address names a job.
 * @throws SkeinError `forbidden`, `not_found`
 */
export function guardScope(
  context: ApiContext,
  scope: AppScope,
  name: RouteName,
  { params, query, request }: GuardedCall,
): Promise<void> | undefined {
  if (looksBack(request)) {
    throw new SkeinError("forbidden", "An app's token and task tokens cannot read past states.");
  }
  if (filtered.has(name) && isObject(query)) {
    const filter = typeof query["filter"] === "string" ? query["filter"] : "";
    // The app's term comes first, so that an unclosed quote in the caller's filter cannot swallow it.
    Object.assign(query, { filter: `${isTerm("app", scope.app)} ${filter}` });
  }
  if (!isObject(params)) return undefined;
  const { job, queue } = params;
  if (name === "setQueue" && typeof queue === "string" && !maySetQueue(scope, queue)) {
    const message = `This token of app ${scope.app} cannot change queue ${queue}.`;
    throw new SkeinError("forbidden", message, {
      hint: `Create one that lists the queue: \`skein token create NAME --role app --app ${scope.app} --queues ${queue}\`.`,
    });
  }
  if (typeof job !== "string") return undefined;
  return ownId(context, scope, job).then((id) => void Object.assign(params, { job: id }));
}

/** Returns the complete id, because a prefix could name another job by the time that the handler resolves it. */
async function ownId(context: ApiContext, scope: AppScope, ref: string): Promise<string> {
  try {
    const job = await requireInScope(context, scope, ref);
    const idOf = ({ id }: { readonly id: string }) => id;
    return wholeId.test(ref) ? ref : await readJob(context, job, idOf, idOf);
  } catch (error) {
    // Only the leader is sure that the job does not exist. Its handler decides what that means, as for a deletion.
    if (isNotFound(error) && wholeId.test(ref) && context.master.loop.leads) return ref;
    throw error;
  }
}
