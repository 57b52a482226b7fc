// The calls that deploy and read services. Calls to a service itself go to a gateway, not here.

import type { Heartbeat, GatewaysView, Table } from "../protocol/services/gateway-views.ts";
import type { ServiceChangeInput } from "../protocol/services/service-routes.ts";
import type { ServiceChangedView, ServiceDetailView } from "../protocol/services/service-views.ts";
import type { ServiceView, ServiceWhyView } from "../protocol/services/service-views.ts";
import type { AskRoute } from "./ask.ts";
import type { CallOptions } from "./calls.ts";
import type { WaitOptions } from "./call-options.ts";

export interface ServiceClient {
  /** With `waitMs`, the leader holds the call until there is a service. */
  services(options?: WaitOptions): Promise<{ readonly items: readonly ServiceView[] }>;
  service(name: string, options?: CallOptions): Promise<ServiceDetailView>;
  serviceWhy(name: string, options?: CallOptions): Promise<ServiceWhyView>;
  /** Creates, deploys, scales or rolls back a service. All retries use the same idempotency key. */
  setService(
    name: string,
    change: ServiceChangeInput,
    options?: WaitOptions,
  ): Promise<ServiceChangedView>;
  /** Waits for a deploy. It rejects with `start_failed`, or with `conflict` if another deploy took its place. */
  waitForVersion(name: string, version: number, options?: WaitOptions): Promise<ServiceChangedView>;
  removeService(
    name: string,
    options?: WaitOptions,
  ): Promise<{ readonly name: string; readonly done: boolean }>;
  gateways(options?: WaitOptions): Promise<GatewaysView>;
  /** A gateway's heartbeat, sent every second. The table is null if the gateway has the newest. */
  gatewayBeat(
    gateway: string,
    heartbeat: Heartbeat,
    options?: WaitOptions,
  ): Promise<{ readonly table: Table | null }>;
}

export function serviceCalls(ask: AskRoute) {
  return {
    waitForVersion: (service, version, options = {}) => {
      const { waitMs } = options;
      const query = { wait: waitMs, for: version };
      return ask("setService", { params: { service }, json: {}, query, waitMs }, options);
    },
  } satisfies Partial<ServiceClient>;
}
