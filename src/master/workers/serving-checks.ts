// Validates what a worker says about its replicas. It goes into the journal, and gateways dial it.

import { namePattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { exposedMax, isReplicaAddress } from "../../protocol/services/replica-address.ts";
import {
  asFields,
  checkWhole,
  type Fields,
  list,
  wrong,
} from "../access/sockets/message-fields.ts";
import { checkPort } from "./blob-checks.ts";

/** @throws MessageError */
export function checkServing(serving: Fields): void {
  if (serving["port"] !== undefined) checkPort(asFields(serving["port"], "port"));
  for (const item of list(serving, "replicas")) {
    const replica = asFields(item, "replicas");
    const { state, local } = replica;
    for (const name of ["job", "task", "attempt"]) checkWhole(replica, name);
    if (state !== "ready" && state !== "sick") throw wrong("state", state, "ready or sick");
    if (typeof local !== "string" || !isReplicaAddress(local)) {
      throw wrong("local", local, "the loopback port or the socket of a replica");
    }
    checkFunctions(list(replica, "functions"));
    if (replica["exposed"] !== undefined) checkExposed(list(replica, "exposed"));
  }
}

function checkExposed(exposed: readonly unknown[]): void {
  const isAddress = (one: unknown) => typeof one === "string" && /^[\da-f:.[\]]{1,64}$/.test(one);
  if (exposed.length > exposedMax || !exposed.every(isAddress)) {
    throw wrong("exposed", exposed, `at most ${exposedMax} IP addresses with ports`);
  }
}

function checkFunctions(functions: readonly unknown[]): void {
  const { functionsMax } = limits;
  if (functions.length > functionsMax)
    throw wrong("functions", functions.length, `at most ${functionsMax}`);
  for (const item of functions) {
    const { name, repeatable } = asFields(item, "functions");
    if (typeof name !== "string" || !namePattern.test(name) || typeof repeatable !== "boolean") {
      throw wrong("functions", item, "{name, repeatable}");
    }
  }
}

/** @throws MessageError */
export function checkReplicaLoads(load: Fields): void {
  for (const item of list(load, "replicas")) {
    const replica = asFields(item, "replicas");
    for (const name of ["job", "task", "attempt", "cpu"]) checkWhole(replica, name);
  }
}
