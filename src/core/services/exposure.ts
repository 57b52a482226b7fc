// Keeps callers from bypassing the gateway (V12). A version fails if one of its replicas listens beyond loopback,
// unless a route opens all its paths to everybody anyway.
//
// The leader decides this, because routes change while replicas run. A version that was deployed before level 12 is
// only reported, so that an upgrade stops no service.

import { loopbackRemedy, type ServiceRoute } from "../../protocol/model/services.ts";
import type { Turn } from "../turn.ts";
import { versionOf } from "./replicas.ts";
import { failNext, setRecord, withVersion } from "./service-record.ts";
import type { Service } from "./service.ts";

export function isPublic(routes: readonly ServiceRoute[]): boolean {
  return routes.some(({ path }) => path === "/");
}

export function needsLoopback(service: Service, version: number): boolean {
  const { routes, next } = service.record;
  const isBound = version === next || versionOf(service, version)?.loopbackOnly === true;
  return isBound && !isPublic(routes);
}

/** Its other replicas run the same code, and a restarted one would listen there again. */
export function failExposed(turn: Turn, service: Service, version: number, address: string): void {
  const { record } = service;
  const text = `it listens on ${address}, where callers could bypass the gateway. ${loopbackRemedy}`;
  const failure = { kind: "not_ready", text } as const;
  if (version === record.next) return failNext(turn, service, failure);
  if (version !== record.current) return;
  const failed = { ...withVersion(record, version, { failure }), current: 0 };
  setRecord(turn, failed, { kind: "failed", version });
}
