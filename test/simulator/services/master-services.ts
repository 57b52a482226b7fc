// The leader's real handling of gateways and its replica policy, wired as in src/master/wiring/controllers-wiring.ts.

import { scalingTimes } from "../../../src/autoscaler/times.ts";
import type { Loop } from "../../../src/master/deciding/loop/loop.ts";
import { ReplicaScaler } from "../../../src/master/controllers/scaling/replica-scaler.ts";
import type { ServicesPorts } from "../../../src/master/controllers/services/service-ports.ts";
import { Services } from "../../../src/master/controllers/services/services.ts";
import { replicaId } from "../../../src/protocol/services/calls.ts";
import type { SimServices } from "../world.ts";

type Ports = Pick<ServicesPorts, "clock" | "log" | "headTerm"> & { readonly loop: Loop };

export function masterServices(simulated: SimServices, ports: Ports) {
  const services: Services = new Services({
    ...ports,
    loop: watched(simulated, ports.loop),
    key: "key",
    grant: () => "grant",
    onWaiting: (name) => scaler.wake(name),
  });
  const scaler = new ReplicaScaler({
    ...ports,
    times: scalingTimes(),
    loadOf: (name) => services.loadOf(name),
    coresOf: () => undefined,
    hasSilentGateway: () => services.term?.hasSilentGateway ?? true,
  });
  services.watch(() => scaler.changed());
  return { services };
}

/** Shows the checker the moment at which a leader calls a replica idle. */
function watched({ checker }: SimServices, loop: Loop): ServicesPorts["loop"] {
  return {
    get leads() {
      return loop.leads;
    },
    get halted() {
      return loop.halted;
    },
    get durableIndex() {
      return loop.durableIndex;
    },
    peek: (observe) => loop.peek(observe),
    request(request, bytes, done) {
      for (const { job, task, attempt } of request.kind === "replicasIdle"
        ? request.replicas
        : []) {
        checker.calledIdle(replicaId(job, task, attempt));
      }
      loop.request(request, bytes, done);
    },
  };
}
