// Resolves the jobs that a submit waits for. Prefixes become full ids. The final state of each ended job is
// captured here, because the job may be retired before the submit is decided.

import { SkeinError } from "../../../protocol/errors.ts";
import type { Dependency } from "../../../protocol/model.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, seeJob } from "./lookup.ts";

export interface ResolvedAfter {
  readonly after: readonly Dependency[];
  /** The final state of each ended job, by id. */
  readonly archived: ReadonlyMap<string, string>;
}

/** @throws SkeinError `unknown_dependency`, unless `gone` is "leave out" */
export async function resolveAfter(
  context: ApiContext,
  dependencies: readonly Dependency[],
  gone: "refuse" | "leave out" = "refuse",
): Promise<ResolvedAfter> {
  const archived = new Map<string, string>();
  const after: Dependency[] = [];
  for (const { job: ref, mode, on } of dependencies) {
    const found = await upstream(context, ref);
    if (!found && gone === "leave out") continue;
    if (!found) {
      throw new SkeinError("unknown_dependency", `The job it waits for, ${ref}, does not exist.`);
    }
    const { id, ended } = found;
    after.push({ job: id, mode, ...(on && { on }) });
    if (ended !== "") archived.set(id, ended);
  }
  return { after, archived };
}

async function upstream(
  context: ApiContext,
  ref: string,
): Promise<{ readonly id: string; readonly ended: string } | undefined> {
  try {
    const number = await findJob(context, ref);
    return await seeJob(
      context,
      number,
      ({ id, ended, spec: { serves } }) => {
        if (!serves) return { id, ended: ended as string };
        const message = `Job ${ref} is a version of the service ${serves.service}, and never succeeds.`;
        throw new SkeinError("invalid", message, { hint: "Wait for another job, or for none." });
      },
      ({ id, state }) => ({ id, ended: state ?? "" }),
    );
  } catch (error) {
    if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
    return undefined;
  }
}
