// The leader's pools on top of the core's test cluster, where every request is durable at once.

import type { ScalingTimes } from "../../../autoscaler/times.ts";
import type { Cluster } from "../../../core/cluster.fixture.ts";
import type { PoolAnswer, PoolHeartbeat } from "../../../protocol/services/pool-routes.ts";
import { Pools } from "./pools.ts";

export function poolsOf(cluster: Cluster, times: ScalingTimes, isStopped = () => false): Pools {
  return new Pools({
    times,
    isStopped,
    lastCopiesOn: (worker) => (cluster.blobs.holdsLast?.(worker) ? 1 : 0),
    loop: {
      leads: true,
      time: () => cluster.time,
      read: (select, done) => done(select(cluster.state, cluster.time)),
      request: (request, _bytes, done) => done(cluster.ask(request)),
    },
  });
}

const plainHeartbeat: PoolHeartbeat = {
  command: "c1",
  on: "atlas",
  state: "serving",
  tag: "test",
  min: 0,
  max: 20,
  amounts: { cpu: 2_000 },
  labels: {},
  adding: [],
  asked: [],
  removed: [],
  trouble: null,
};

export function heartbeatOf(
  pools: Pools,
  heartbeat: Partial<PoolHeartbeat> = {},
  pool = "gpu",
): PoolAnswer {
  let answer: PoolAnswer | undefined;
  pools.heartbeat(pool, { ...plainHeartbeat, ...heartbeat }, { name: "olga" }, (said) => {
    if (!said.ok) throw new Error(said.message);
    answer = said.answer;
  });
  if (!answer) throw new Error("the heartbeat was not answered");
  return answer;
}

export function elect({ state, time }: Cluster): void {
  const term = ++state.term;
  const master = { id: "m1", incarnation: `m1-${term}`, addresses: [], process: null };
  state.leader = { ...master, term, electedAt: time, electedWall: state.wall };
}
