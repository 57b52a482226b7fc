// Connects the controllers of services, replicas, pools and schedules.

import { createHmac } from "node:crypto";
import { scalingTimes } from "../../autoscaler/times.ts";
import { makeGrant, workerKey } from "../../payloads/transfer/grants.ts";
import { newJobId } from "../api/jobs/submit.ts";
import { Pools, type PoolsPorts } from "../controllers/scaling/pools.ts";
import { ReplicaScaler } from "../controllers/scaling/replica-scaler.ts";
import { Planner } from "../controllers/schedules/planner.ts";
import { Services } from "../controllers/services/services.ts";
import { headTerm } from "../deciding/loop/journal-ports.ts";
import { fullStorage } from "../health/alerts/full-storage.ts";
import { stopsWork } from "../storage/disk/usage-watch.ts";
import type { Wiring } from "./context.ts";
import type { Master } from "./parts.ts";

export function wireServices(wiring: Wiring): Pick<Master, "services" | "pools"> {
  const { stores, loop, log, token, parts, scalingTimes: times = scalingTimes(), clock } = wiring;
  const services: Services = new Services({
    clock,
    log,
    loop,
    headTerm: (done) => headTerm(stores.journal, done),
    key: createHmac("sha256", token).update("skein key for calls").digest("base64url"),
    grant: ({ id, incarnation }, to) =>
      makeGrant(workerKey(token, id, incarnation), { to, what: "calls" }),
    onWaiting: (name) => scaler.wake(name),
  });
  const scaler = new ReplicaScaler({
    clock,
    loop,
    times,
    loadOf: (name) => services.loadOf(name),
    coresOf: (job, task) => parts().sessions.serving.coresOf(job, task),
    hasSilentGateway: () => services.term?.hasSilentGateway ?? true,
  });
  services.watch(() => scaler.changed());
  const isStopped = () => stopsWork(parts().usage());
  const lastCopiesOn = (worker: number) => parts().blobs.lastCopiesOn(worker);
  const isBuilding: PoolsPorts["isBuilding"] = (job, worker) =>
    parts().sessions.conditions.preparing(job, worker) !== undefined;
  return { services, pools: new Pools({ loop, times, isStopped, lastCopiesOn, isBuilding }) };
}

export function wirePlanner({ parts, loop, clock }: Wiring): Planner {
  const isFull = () => fullStorage(parts())?.hasReserve === false;
  return new Planner({ clock, loop, newJobId, isFull });
}
