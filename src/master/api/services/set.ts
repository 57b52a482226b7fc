// PATCH /v1/services/:service: creates, deploys, scales or rolls back a service, and waits for the result.

import { isPublic } from "../../../core/services/exposure.ts";
import { deployOutcome } from "../../../core/services/status.ts";
import { filesOf } from "../../../core/services/versions.ts";
import type { State } from "../../../core/state.ts";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { ServiceRoute } from "../../../protocol/model/services.ts";
import { checkServiceName } from "../../../protocol/services/names.ts";
import type { ServiceChangedView } from "../../../protocol/services/service-views.ts";
import { exposureOf } from "../../../display/service-text.ts";
import { isAmong } from "../../access/bearer.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { requirePosixWorker } from "../jobs/environment.ts";
import { requestKey } from "../jobs/idempotency-key.ts";
import { securePayloads } from "../jobs/named-payloads.ts";
import { checkCapacity, newJobId } from "../jobs/submit.ts";
import { toChange } from "./change.ts";
import { findService } from "./get.ts";
import { exposedOf, serviceDetail } from "./view.ts";
import { waitUntilDone } from "./waiting.ts";

type SetCall = Call<"setService">;

export async function handleSetService(
  context: ApiContext,
  call: SetCall,
): Promise<ServiceChangedView> {
  const { master } = context;
  const { params, query, body } = call;
  const isAsking = query.for !== undefined;
  if (isAsking && Object.keys(body).length > 0) {
    throw new SkeinError(
      "bad_request",
      "With ?for, the request only waits, so its body must be {}.",
    );
  }
  // Only the leader hears from gateways, and a standby may not know the version yet.
  if (isAsking && !master.services.term) throw notLeading(master);
  const { version, changed } =
    query.for === undefined ? await decide(context, call) : { version: query.for, changed: false };
  // Changes to routes and replica counts have been applied, even if a deploy in the same request fails.
  const { replicas: _, routes: __, ...ofVersion } = body;
  const mayFail = isAsking || Object.keys(ofVersion).length > 0;
  const done = await deployed(context, call, { version, mayFail });
  const view = await readState(master, (state, time) =>
    serviceDetail(master, state, findService(state, params.service), time),
  );
  return { ...view, version, changed, done };
}

async function decide(context: ApiContext, { bearer, params, body, bytes, request }: SetCall) {
  const { master } = context;
  const name = params.service;
  checkServiceName(name);
  const change = toChange(body, master.token);
  const { code, routes } = change;
  if (routes) master.loop.peek((state) => checkStaysProtected(master, state, name, routes));
  if (code) {
    // A rollback or a smaller number of replicas may be the way out of an outage, so they are never refused.
    checkCapacity(master);
    master.loop.peek((state) => requirePosixWorker(state, "services"));
    const bundle = code.kind === "function" ? [code.bundle] : [];
    await securePayloads(master, [...bundle, ...filesOf(change)], {
      code,
      environment: change.environment,
    });
  }
  // The fingerprint is journaled. A fingerprint of the plaintext body would let a reader of the journal test password
  // guesses.
  const content = Buffer.from(JSON.stringify([name, change]));
  const key = requestKey({ request, own: undefined, scope: "default service", content });
  const who = { by: bearer.name, actor: bearer, anyOwner: isAmong(bearer, may.operate) };
  const decision = { name, namespace: "default", id: newJobId(), key, change, ...who };
  return propose(master, { kind: "setService", ...decision }, 2 * bytes.length + 1_024);
}

/** Without its last public route, a service with exposed replicas would only seem to be protected (V12). */
function checkStaysProtected(
  master: ApiContext["master"],
  state: State,
  name: string,
  routes: readonly ServiceRoute[],
): void {
  const service = state.services.get(name);
  if (!service || isPublic(routes) || !isPublic(service.record.routes)) return;
  const found = exposureOf({ name, exposed: exposedOf(master, state, service) });
  if (!found) return;
  throw new SkeinError("conflict", `The routes were not changed. ${found.what} ${found.why}`, {
    hint: `${found.todo} Deploy that first, and then change the routes.`,
  });
}

/** Whether the version runs and the gateways know it. @throws SkeinError `start_failed`, `conflict` */
async function deployed(
  context: ApiContext,
  { params, query, reply }: SetCall,
  { version, mayFail }: { readonly version: number; readonly mayFail: boolean },
): Promise<boolean> {
  const { master, clock } = context;
  const until = clock.now() + (query.wait ?? 0);
  const wait = (ms: number) => ({ ms: Math.max(0, ms), response: reply.raw });
  const { outcome } = await waitUntilDone(context, wait(query.wait ?? 0), () =>
    readState(master, (state) => {
      const seen = deployOutcome(state, findService(state, params.service), version);
      return { outcome: seen, done: seen !== "pending" };
    }),
  );
  if (typeof outcome === "object" && mayFail) throw toError(outcome);
  const { term } = master.services;
  if (outcome !== "done" || !term) return false;
  const { tableIndex } = term;
  const leftMs = until - clock.now();
  const told = await waitUntilDone(context, wait(Math.min(leftMs, limits.gatewaySilentMs)), () => ({
    done: term.haveTable(tableIndex),
  }));
  // A gateway that sends heartbeats but never acknowledges the routing table must not block deploys.
  return told.done || (leftMs >= limits.gatewaySilentMs && master.services.term === term);
}
