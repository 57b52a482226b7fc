// Connects the leader's handling of services to the journal, to the cluster's own token, and to scaling.

import { createHmac } from "node:crypto";
import { scalingTimes, type ScalingTimes } from "../../autoscaler/times.ts";
import { systemClock } from "../../lib/clock.ts";
import { makeGrant, workerKey } from "../../payloads/transfer/grants.ts";
import { limits } from "../../protocol/limits.ts";
import { headTerm } from "../deciding/loop/journal-ports.ts";
import type { Master } from "./parts.ts";
import { Pools } from "../controllers/scaling/pools.ts";
import { ReplicaScaler } from "../controllers/scaling/replica-scaler.ts";
import { Services } from "../controllers/services/services.ts";

interface ServiceWiring extends Pick<Master, "loop" | "log" | "token" | "journal"> {
  readonly scalingTimes?: ScalingTimes | undefined;
}

export function wireServices(
  { loop, log, token, journal, scalingTimes: times = scalingTimes() }: ServiceWiring,
  parts: () => Master,
): Pick<Master, "services" | "pools"> {
  const services: Services = new Services({
    clock: systemClock,
    log,
    loop,
    headTerm: (done) => headTerm(journal, done),
    key: createHmac("sha256", token).update("skein key for calls").digest("base64url"),
    grant: ({ id, incarnation }, to) =>
      makeGrant(workerKey(token, id, incarnation), { to, what: "calls" }),
    onWaiting: (name) => scaler.wake(name),
  });
  const scaler = new ReplicaScaler({
    clock: systemClock,
    loop,
    times,
    loadOf: (name) => services.loadOf(name),
    coresOf: (job, task) => parts().sessions.serving.coresOf(job, task),
    hasSilentGateway: () => services.term?.hasSilentGateway ?? true,
  });
  services.watch(() => scaler.changed());
  const isStopped = () => parts().usage().share >= limits.stopDispatchAt;
  const lastCopiesOn = (worker: number) => parts().blobs.lastCopiesOn(worker);
  return { services, pools: new Pools({ loop, times, isStopped, lastCopiesOn }) };
}
