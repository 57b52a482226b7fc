// Restricts an app's token and its task tokens to the jobs and tasks of that app (D18).

import { appOfJob } from "../../../core/apps/scope.ts";
import type { AppScope } from "../../../protocol/access/app-scope.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { jobIdPattern } from "../../../protocol/ids.ts";
import { limits } from "../../../protocol/limits.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import type { ApiContext } from "../http/handler.ts";
import { ambiguousForApp } from "../http/problems.ts";
import { isObject, parseJson } from "../http/validation.ts";
import { findHead, findJob, isNotFound, readJob } from "./lookup.ts";
import { specOfRow } from "./view.ts";

/** Splitting would allocate every line. The flag `m` would also end a line at U+2028, which JSON allows in strings. */
const referenceLines = /(?<![^\n])@[^\n]*/g;

export async function isInScope(context: ApiContext, scope: AppScope, job: number) {
  // A job's app never changes, so this need not wait for a batch.
  const live = context.master.loop.peek(({ jobs }) => jobs.get(job)?.spec);
  const spec = live ?? (await readJob(context, job, (found) => found.spec, specOfRow));
  return appOfJob(spec) === scope.app;
}

/** @throws SkeinError `forbidden`, `not_found` */
export async function requireInScope(context: ApiContext, scope: AppScope, ref: string) {
  const known = context.master.loop.peek(({ jobNumbers }) => jobNumbers.get(ref));
  const job = known ?? (await findJob(context, ref).catch(throwWithoutMatches));
  if (!(await isInScope(context, scope, job))) throw outOfScope(scope, `Job ${ref}`);
  return job;
}

/** Like `findHead`. @throws SkeinError `forbidden`, `not_found` */
export async function findHeadInScope(context: ApiContext, scope: AppScope, ref: string) {
  const head = await findHead(context, ref).catch(throwWithoutMatches);
  if (head.app !== scope.app) throw outOfScope(scope, `Job ${ref}`);
  return head;
}

/** A bulk request reports this error in an item, which `explainFailure` never sees. */
function throwWithoutMatches(error: unknown): never {
  throw error instanceof SkeinError && error.code === "ambiguous" ? ambiguousForApp() : error;
}

/**
 * Checks a new job or schedule. It returns a promise only if that refers to other jobs, so that the members of a group
 * usually keep their order. @throws SkeinError `forbidden`
 */
export function requireNewInScope(
  context: ApiContext,
  scope: AppScope | undefined,
  spec: JobSpec,
  lines: Uint8Array,
): Promise<void> | undefined {
  if (!scope) return undefined;
  const outside = checkTaskScope(scope, spec);
  if (outside) throw outside;
  const refs = [...spec.after.map(({ job }) => job), ...referredJobs(lines)];
  return refs.length > 0 ? requireUpstreamInScope(context, scope, refs) : undefined;
}

/** Refuses a job unless it runs one of the app's own tasks. */
export function checkTaskScope(
  scope: AppScope | undefined,
  spec: Pick<JobSpec, "task" | "code">,
): SkeinError | undefined {
  if (!scope || appOfJob(spec) === scope.app) return undefined;
  if (spec.code.kind === "command") {
    const message = `The command "${spec.task}" does not belong to app ${scope.app}: an app's token and task tokens cannot run commands.`;
    return new SkeinError("forbidden", message, {
      hint: "Start the program from a task of the app, as with execFile. Or run the parent with `skein worker --app`, whose tasks can invoke commands.",
    });
  }
  return outOfScope(scope, spec.code.kind === "app" ? `Task "${spec.task}"` : "This job's code");
}

/** Refuses a task's name that another app has. The caller reports an unknown name. */
export function checkNameScope(
  { master }: ApiContext,
  scope: AppScope | undefined,
  task: string,
): SkeinError | undefined {
  const code = scope && master.loop.peek(({ definitions }) => definitions.get(task)?.code);
  return code && checkTaskScope(scope, { task, code });
}

/** Any worker that runs a job would read the results of the jobs that it refers to. @throws SkeinError `forbidden` */
export async function requireUpstreamInScope(
  context: ApiContext,
  scope: AppScope,
  refs: readonly string[],
): Promise<void> {
  for (const ref of new Set(refs)) {
    await requireInScope(context, scope, ref).catch((error: unknown) => {
      // An unknown prefix could match another app's job later.
      if (!isNotFound(error)) throw error;
      if (!jobIdPattern.test(ref)) throw outOfScope(scope, `Job ${ref}`);
    });
  }
}

/** The jobs whose results these input lines refer to. */
export function referredJobs(lines: Uint8Array): string[] {
  return referencesIn(lines, "refs", "job");
}

/** The hashes of the stored values that these lines refer to. */
export function referredPayloads(lines: Uint8Array): string[] {
  return referencesIn(lines, "stored", "hash");
}

function referencesIn(lines: Uint8Array, field: string, key: "job" | "hash"): string[] {
  const names = new Set<string>();
  for (const [line] of Buffer.from(lines).toString().matchAll(referenceLines)) {
    const reference = parseReference(line);
    for (const ref of [isObject(reference) ? (reference[field] ?? []) : []].flat()) {
      const named = isObject(ref) ? ref[key] : undefined;
      if (typeof named !== "string")
        throw new SkeinError("bad_line", `A reference in the inputs does not name a ${key}.`);
      names.add(named);
    }
  }
  return [...names];
}

/** The lines have not been validated yet. One that fits a part is small enough to parse without a claim (P7). */
function parseReference(line: string): unknown {
  if (line.length <= limits.partBytesMax) return parseJson(Buffer.from(line.slice(1)));
  const message = `A reference in the inputs exceeds the limit of ${limits.partBytesMax} bytes.`;
  throw new SkeinError("too_large", message, {
    hint: "Store large values with PUT /v1/payloads/{hash}, and refer to them by their hashes.",
  });
}

function outOfScope({ app }: AppScope, what: string): SkeinError {
  return new SkeinError("forbidden", `${what} does not belong to app ${app}.`, {
    hint: "An app's token and task tokens can access only that app's tasks and jobs. For anything else, use a token with another role.",
  });
}
