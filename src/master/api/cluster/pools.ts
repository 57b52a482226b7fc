// POST /v1/pools/:pool: the heartbeat of `skein autoscale`. GET /v1/demand: the number that other scalers read.

import type { DemandView, PoolAnswer } from "../../../protocol/services/pool-routes.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";

export async function handleDemand(
  { master, reads }: ApiContext,
  { query }: Call<"demand">,
): Promise<DemandView> {
  // A scaler keeps its workers after an error, but a stale number could make it remove them.
  await reads.ready({ strong: true });
  return readState(master, (state, time) => master.pools.demand(query, state, time));
}

export async function handlePoolHeartbeat(
  { master, reads }: ApiContext,
  { bearer, params, body }: Call<"poolBeat">,
): Promise<PoolAnswer> {
  // A leader that was deposed without noticing would not list new workers, and their machines would be removed.
  await reads.ready({ strong: true });
  return new Promise((resolve, reject) => {
    master.pools.heartbeat(params.pool, body, bearer, (said) =>
      said.ok ? resolve(said.answer) : reject(toError(said)),
    );
  });
}
