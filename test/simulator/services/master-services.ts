// The leader's real handling of gateways, wired as src/master/service-wiring.ts does it.

import type { Loop } from "../../../src/master/loop/loop.ts";
import type { ServicesPorts } from "../../../src/master/services/service-ports.ts";
import { Services } from "../../../src/master/services/services.ts";
import { replicaId } from "../../../src/protocol/services/calls.ts";
import type { SimServices } from "../world.ts";

type Ports = Pick<ServicesPorts, "clock" | "log" | "headTerm"> & { readonly loop: Loop };

export function masterServices(simulated: SimServices, ports: Ports) {
  const services = new Services({
    ...ports,
    loop: watched(simulated, ports.loop),
    key: "key",
    grant: () => "grant",
  });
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
    peek: (look) => loop.peek(look),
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
