// Resolves the jobs that a submit waits for. Prefixes become full ids. The final state of each ended job is
// captured here, because the job may be retired before the submit is decided.

import type { SubmitRequest } from "../../../core/jobs/create.ts";
import type { Submitted } from "../../../core/jobs/submit.ts";
import type { Request } from "../../../core/machine.ts";
import { refuse } from "../../../core/refusal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Dependency } from "../../../protocol/model.ts";
import type { Sequence } from "../../deciding/loop/sequence.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, readJob } from "./lookup.ts";

export interface ResolvedAfter {
  readonly after: readonly Dependency[];
  /** The final state of each ended job, by id. */
  readonly archived: ReadonlyMap<string, string>;
}

interface Upstream {
  readonly id: string;
  readonly ended: string;
}

/**
 * Returns a promise only if a job is not in the state under its whole id. The usual submit thus waits for no
 * batch but its own.
 *
 * @throws SkeinError `unknown_dependency`, unless `gone` is "leave out"
 */
export function resolveAfter(
  context: ApiContext,
  dependencies: readonly Dependency[],
  gone: "refuse" | "leave out" = "refuse",
): ResolvedAfter | Promise<ResolvedAfter> {
  const near = dependencies.map(({ job }) => inState(context, job));
  if (!near.includes(undefined)) return resolved(dependencies, near, gone);
  const all = dependencies.map(async ({ job }, i) => near[i] ?? upstream(context, job));
  return Promise.all(all).then((found) => resolved(dependencies, found, gone));
}

/**
 * Proposes a submit. A dependency that was unfinished at its lookup may have ended and retired since, and is then unknown
 * to the core. So the dependencies are looked up again, for as long as each lookup finds another one that has ended.
 */
export function requestSubmit(
  context: ApiContext,
  request: SubmitRequest & Request,
  bytes: number,
  answered: (answer: Submitted) => void,
  sequence?: Sequence,
): void {
  const done = (answer: Submitted) => {
    // A refusal by the journal comes after the decision.
    if (!answer.ok) sequence?.refused(answer);
    if (answer.ok || answer.code !== "unknown_dependency") return answered(answer);
    void endsNow(context, request).then(
      (archived) => {
        if (archived.size === request.archived.size) answered(answer);
        else requestSubmit(context, { ...request, archived }, bytes, answered, sequence);
      },
      () =>
        answered(
          refuse("stalled", "The job it depends on could not be looked up. Retry the request."),
        ),
    );
  };
  context.master.loop.request(request, bytes, done, sequence && { sequence });
}

async function endsNow(context: ApiContext, { spec, archived }: SubmitRequest) {
  const found = await resolveAfter(context, spec.after, "leave out");
  return new Map([...archived, ...found.archived]);
}

/** An end that is not durable yet is harmless here, because the core prefers its own state when it decides the submit. */
function inState({ master: { loop }, watch }: ApiContext, id: string): Upstream | undefined {
  if (loop.rebuilding) return undefined;
  const job = loop.peek(({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(id) ?? 0));
  if (!job || job.spec.serves) return undefined;
  watch.touch(job.number);
  return { id, ended: job.ended };
}

function resolved(
  dependencies: readonly Dependency[],
  upstreams: readonly (Upstream | undefined)[],
  gone: "refuse" | "leave out",
): ResolvedAfter {
  const archived = new Map<string, string>();
  const after: Dependency[] = [];
  for (const [i, { job: ref, mode, on }] of dependencies.entries()) {
    const found = upstreams[i];
    if (!found && gone === "leave out") continue;
    if (!found) {
      throw new SkeinError("unknown_dependency", `The job it depends on, ${ref}, does not exist.`);
    }
    const { id, ended } = found;
    after.push(on ? { job: id, mode, on } : { job: id, mode });
    if (ended !== "") archived.set(id, ended);
  }
  return { after, archived };
}

async function upstream(context: ApiContext, ref: string): Promise<Upstream | undefined> {
  try {
    const number = await findJob(context, ref);
    return await readJob(
      context,
      number,
      ({ id, ended, spec: { serves } }) => {
        if (!serves) return { id, ended: ended as string };
        const message = `Job ${ref} is a version of service ${serves.service}, so it never succeeds.`;
        throw new SkeinError("invalid", message, {
          hint: "Depend on another job, or remove the dependency.",
        });
      },
      ({ id, state }) => ({ id, ended: state ?? "" }),
    );
  } catch (error) {
    if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
    return undefined;
  }
}
