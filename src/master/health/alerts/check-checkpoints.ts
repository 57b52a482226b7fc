// Reports that the leader cannot create a cluster checkpoint. The journal then grows, because trimming waits for a
// checkpoint (O12).

import type { Alert } from "../../../protocol/model/alerts.ts";
import { raise } from "./raise.ts";

export function checkCheckpoints(
  failure: (Error & { readonly todo?: string; readonly hint?: string }) | undefined,
): Alert[] {
  if (!failure) return [];
  const why = `${failure.message.replace(/\.$/, "")}. ${failure.todo ?? failure.hint ?? ""}`;
  const text = `Cluster checkpoints are failing, so the journal cannot be trimmed: ${why}`.trim();
  return [
    raise("ClusterCheckpointFailing", text, { link: "/masters", isHiddenWhilePending: true }),
  ];
}
