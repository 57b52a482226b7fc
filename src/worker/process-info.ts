// The information about its process that every kind of worker reports to the masters.

import { hostname } from "node:os";
import { networkId } from "../lib/network-id.ts";
import { platform } from "../lib/platform.ts";
import { protocolVersion } from "../protocol/messages.ts";
import type { WorkerInfo } from "../protocol/model/workers.ts";

type Defaulted = "hostname" | "pool" | "namespace" | "by";
type Given = Pick<WorkerInfo, "id" | "version"> & {
  readonly [Name in Defaulted]?: string | undefined;
};

export function processInfo(
  given: Given,
  incarnation: string,
  address: string,
): Omit<WorkerInfo, "amounts" | "labels"> {
  return {
    id: given.id,
    incarnation,
    version: given.version,
    protocol: protocolVersion,
    hostname: given.hostname ?? hostname(),
    pid: process.pid,
    node: process.version,
    platform: `${platform}-${process.arch}`,
    address,
    network: networkId(),
    pool: given.pool ?? "default",
    namespace: given.namespace ?? "default",
    by: given.by ?? "worker",
  };
}
