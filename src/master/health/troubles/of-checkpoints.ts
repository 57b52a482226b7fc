// Finds that the leader cannot make a cluster checkpoint. The journal then grows, because trims wait for one (O12).

import { asTrouble, patient, warn, type Problem } from "./problem.ts";

export function ofCheckpoints(
  failure: (Error & { readonly todo?: string; readonly hint?: string }) | undefined,
): Problem[] {
  if (!failure) return [];
  const why = `${failure.message.replace(/\.$/, "")}. ${failure.todo ?? failure.hint ?? ""}`;
  const text = `Cluster checkpoints are failing, so the journal cannot be trimmed: ${why}`.trim();
  const problem = patient(warn(text, null, "/masters"));
  return [asTrouble(problem, { name: "ClusterCheckpointFailing", about: "" })];
}
