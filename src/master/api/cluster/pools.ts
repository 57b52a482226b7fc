// POST /v1/pools/:pool: the beat of `skein autoscale`.

import type { PoolAnswer } from "../../../protocol/services/pool-routes.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";

export async function handlePoolBeat(
  { master, reads }: ApiContext,
  { bearer, params, body }: Call<"poolBeat">,
): Promise<PoolAnswer> {
  // A leader that was deposed without noticing would not list new workers, and their machines would be removed.
  await reads.ready({ strong: true });
  return new Promise((resolve, reject) => {
    master.pools.beat(params.pool, body, bearer, (said) =>
      said.ok ? resolve(said.answer) : reject(toError(said)),
    );
  });
}
