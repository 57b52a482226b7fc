// Sends a change of a service, and waits until it has taken effect.

import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { networkId } from "../../lib/network-id.ts";
import { limits } from "../../protocol/limits.ts";
import type { GatewaysView } from "../../protocol/services/gateway-views.ts";
import { parseRoute } from "../../protocol/services/names.ts";
import type { ServiceChangeInput } from "../../protocol/services/service-routes.ts";
import type { ServiceChangedView } from "../../protocol/services/service-views.ts";
import { Uploads, type Payloads } from "../submit/uploads.ts";

export interface DeployOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called about once a second while the deploy waits. */
  readonly onProgress?: ((service: ServiceChangedView) => void) | undefined;
}

const pollMs = 1_000;
const gatewayPollMs = 25;

/** Resolves when the cluster has stored the change. */
export function sendChange(
  client: Client,
  name: string,
  change: ServiceChangeInput,
  { signal, bundle = new Map() }: Pick<DeployOptions, "signal"> & { readonly bundle?: Payloads },
): Promise<ServiceChangedView> {
  const send = () => client.setService(name, change, { signal });
  return new Uploads(client).sendWith(bundle, signal, send, bundle);
}

/**
 * This wait needs no timeout, because the master eventually fails a version that does not start.
 *
 * @throws SkeinError `start_failed`, or `conflict` if another deploy has superseded this one
 */
export async function untilDone(
  client: Client,
  sent: ServiceChangedView,
  { signal, onProgress }: DeployOptions,
): Promise<ServiceChangedView> {
  let service = sent;
  while (!service.done) {
    onProgress?.(service);
    service = await client.waitForVersion(sent.name, sent.version, { signal, waitMs: pollMs });
  }
  return { ...service, changed: sent.changed };
}

/**
 * Waits briefly until the gateways have the leader's routing table, so that the next call reaches the new version.
 * `gateways` lists those that send heartbeats to the leader. `warning` is set if any gateway may not have the change.
 */
export async function informGateways(
  client: Client,
  { name, version }: Pick<ServiceChangedView, "name" | "version">,
  signal: AbortSignal | undefined,
): Promise<{ readonly gateways: GatewaysView["items"]; readonly warning: string | undefined }> {
  let { items } = await client.gateways({ signal, waitMs: limits.gatewayWaitMs });
  const end = performance.now() + limits.gatewaySilentMs;
  const isHeard = ({ silentMs }: { silentMs: number }) => silentMs < limits.gatewaySilentMs;
  // Other services change the table too, so a gateway counts as informed if it was up to date at any poll.
  const informed = new Set<string>();
  const behind = () => items.filter(({ id }) => !informed.has(id));
  for (;;) {
    for (const { id, upToDate } of items) if (upToDate) informed.add(id);
    if (!behind().some(isHeard) || performance.now() >= end) break;
    await delay(gatewayPollMs, signal);
    ({ items } = await client.gateways({ signal }));
  }
  const ids = behind().map(({ id }) => id);
  const what = `confirmed ${name} v${version}`;
  const risk =
    "A gateway that is running but disconnected from the leader keeps routing to its last known replicas.";
  const some =
    ids.length === 1 ? `The gateway ${ids[0]} has` : `The gateways ${ids.join(", ")} have`;
  const who = informed.size === 0 ? "No gateway has" : `${some} not`;
  const warning = informed.size > 0 && ids.length === 0 ? undefined : `${who} ${what}. ${risk}`;
  return { gateways: items.filter(isHeard), warning };
}

/** Returns an address for each route, at the gateway that is best reached from here. */
export function routeUrls(routes: readonly string[], gateways: GatewaysView["items"]): string[] {
  const network = networkId();
  const base =
    gateways.find((one) => network !== "" && one.network === network)?.localUrl ??
    gateways.find((one) => one.url !== null)?.url ??
    gateways[0]?.localUrl;
  if (base === undefined) return [];
  return routes.map(parseRoute).map(({ host, path }) => {
    const url = new URL(path, base);
    if (host !== "") url.hostname = host;
    return url.href;
  });
}
