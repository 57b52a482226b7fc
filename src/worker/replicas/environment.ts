// The variables that a replica has beside those of a task.

import type { JobDescriptor } from "../../protocol/messages.ts";
import type { Labels } from "../../protocol/model.ts";
import type { IssueTaskToken } from "../slots/parent/slot-support.ts";
import { namesCluster } from "../slots/common/kept-environment.ts";

export interface ReplicaIdentity {
  readonly job: JobDescriptor;
  readonly task: number;
  readonly attempt: number;
  readonly port: number;
}

export async function replicaEnvironment(
  { job, task, attempt, port }: ReplicaIdentity,
  issueTaskToken: IssueTaskToken,
): Promise<Labels> {
  const { serves, code } = job;
  const given: Labels = { ...(code.kind === "command" && code.env), ...serves?.env };
  return {
    ...(!namesCluster(given) && (await issueTaskToken({ job: job.number, task, attempt }))),
    // Many servers take their address from this, and listen on all addresses without it.
    HOST: given["HOST"] ?? "127.0.0.1",
    ...serves?.env,
    PORT: String(port),
    SKEIN_SERVICE: serves?.service ?? "",
    SKEIN_VERSION: String(serves?.version),
    SKEIN_REPLICA: String(task),
  };
}

/**
 * The variables that Node reads only at its start. A module gets all others after it, because the sandbox is
 * set up by programs that would obey a variable such as LD_PRELOAD.
 */
export function nodeEnvironment({ code, serves }: JobDescriptor): Labels {
  const all = code.kind === "function" ? Object.entries(serves?.env ?? {}) : [];
  return Object.fromEntries(all.filter(([name]) => /^(?:NODE_(?!ENV$)|UV_)/.test(name)));
}
