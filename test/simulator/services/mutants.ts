// Hand-written bugs in the rules for services. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const serviceMutants: readonly Mutant[] = [
  one(
    "a new leader does not wait for gateways that it has not heard yet",
    "src/master/controllers/services/service-term.ts",
    "const knowsAll = this.#ageMs >= limits.gatewayForgottenMs;",
    "const knowsAll = true;",
    2_000_009,
  ),
  one(
    "a replica is stopped while it has calls",
    "src/master/controllers/services/service-term.ts",
    "confirmed >= index && !heartbeat.calls[id]",
    "confirmed >= index",
    2_000_003,
  ),
  one(
    "an old replica leaves before the new one is ready",
    "src/core/services/scale.ts",
    "const spareHealthy = serving.filter(isHealthy).length - wanted;",
    "const spareHealthy = serving.filter(isHealthy).length - wanted + 1;",
    2_000_001,
  ),
  one(
    "a deploy starts all new replicas at once",
    "src/core/services/scale.ts",
    "const most = wanted + Math.max(1, Math.floor(wanted / 4));",
    "const most = 2 * wanted + 1;",
    2_000_003,
  ),
  one(
    "a version becomes current without 30 s of proof",
    "src/core/services/reconcile.ts",
    "deadlines.isPast(since + limits.versionProvenMs)",
    "deadlines.isPast(since)",
    2_000_001,
  ),
  one(
    "a version that stops first does not wait for the old replicas to end",
    "src/core/services/stop-first.ts",
    "if (!runsAlone(job, all)) return all.length;",
    "return all.length;",
    2_000_006,
  ),
  one(
    "a repeated deploy is taken for a new one",
    "src/core/services/change.ts",
    "const early = repeated(state, key);",
    "const early = undefined;",
    2_000_006,
  ),
  one(
    "the replicas of a lost worker leave the table at once",
    "src/core/services/replicas.ts",
    `return takesCalls(record) && state.workers.get(record.worker)?.state === "lost";`,
    "return false;",
    2_000_004,
  ),
  one(
    "a gateway takes an older table",
    "src/gateway/balancing/balancer.ts",
    "if (this.#directory?.isReplacedBy(table) === false) return false;",
    "",
    2_000_004,
  ),
  one(
    "a gateway sends a broken POST again",
    "src/gateway/balancing/resend.ts",
    `if (!isRepeatable(call, replica)) return "unsafe";`,
    "",
    2_000_005,
  ),
  one(
    "a gateway sends a broken GET again and again",
    "src/gateway/balancing/resend.ts",
    `if (call.wasBroken) return "twice";`,
    "",
    2_000_010,
  ),
];
