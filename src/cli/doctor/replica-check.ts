// Finds the services whose replicas can be called directly from other machines, bypassing the gateways.

import type { Client, StatusView } from "../../client/index.ts";
import { exposureOf } from "../../display/service-text.ts";
import { ok, unknown, warn, type CheckResult } from "./check-result.ts";

const check = "replica ports";

/** A cluster without services has no such check. */
export async function examineReplicas(
  client: Pick<Client, "services">,
  { services = {}, leader }: Pick<StatusView, "services" | "leader">,
  signal: AbortSignal,
): Promise<CheckResult[]> {
  if (Object.keys(services).length === 0) return [];
  // Another check reports an unresponsive leader.
  const list = leader && (await client.services({ signal, strong: true }).catch(() => undefined));
  if (!list) return [unknown(check, "only the leader knows the replicas' addresses")];
  const [first, ...rest] = list.items.flatMap((service) => exposureOf(service) ?? []);
  if (!first) return [ok(check, "no worker reports a replica on a non-loopback address")];
  const why = [first.why, ...rest.map(({ what }) => what)].join("\n");
  return [warn(check, first.what, why, first.todo)];
}
