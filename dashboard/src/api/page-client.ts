// Skein's regular client, without the calls that no screen makes, such as uploads and outcome streams. A bundler
// cannot drop the unused methods of an object.

import { askByPath, makeAsk, type AskRoute } from "../../../src/client/ask.ts";
import { Caller, type CallerOptions, type CallOptions } from "../../../src/client/calls.ts";
import type { Client, WrittenMethod } from "../../../src/client/client.ts";
import { clusterCalls } from "../../../src/client/cluster-calls.ts";
import { dataCalls, downloadCalls } from "../../../src/client/data-calls.ts";
import { jobCalls, stepCalls, submitCalls } from "../../../src/client/job-calls.ts";
import { IdempotencyKeys, newClientId } from "../../../src/client/keys.ts";
import type { NamedRequest } from "../../../src/client/named/tries.ts";
import { withRouteMethods } from "../../../src/client/route-methods.ts";
import { scheduleCalls } from "../../../src/client/schedule-calls.ts";
import { logCalls } from "../../../src/client/stream-calls.ts";

/** A screen that calls an omitted method does not compile until `writtenMethods` has it. */
type PageClient = Omit<
  Client,
  "clientId" | Exclude<WrittenMethod, keyof ReturnType<typeof writtenMethods>>
>;

export function createPageClient(options: CallerOptions): PageClient {
  const caller = new Caller(options);
  const keys = new IdempotencyKeys(newClientId());
  const ask = makeAsk(caller);
  return withRouteMethods(writtenMethods(caller, ask, keys), ask, keys);
}

function writtenMethods(caller: Caller, ask: AskRoute, keys: IdempotencyKeys) {
  return {
    request: (request: NamedRequest, given?: CallOptions) => askByPath(caller, request, given),
    ...submitCalls(ask, keys),
    ...jobCalls(ask, keys),
    ...logCalls(caller),
    ...clusterCalls(ask, caller),
    ...downloadCalls(ask, caller),
    ...dataCalls(ask, caller, keys),
    ...scheduleCalls(ask, keys),
    ...stepCalls(ask),
  };
}
