// Connects the leader's handling of services to the journal and to the cluster's own token.

import { createHmac } from "node:crypto";
import { systemClock } from "../lib/clock.ts";
import { makeGrant, workerKey } from "../payloads/transfer/grants.ts";
import { headTerm } from "./loop/journal-ports.ts";
import type { Master } from "./parts.ts";
import { Services } from "./services/services.ts";

export function wireServices({
  loop,
  log,
  token,
  journal,
}: Pick<Master, "loop" | "log" | "token" | "journal">): Services {
  return new Services({
    clock: systemClock,
    log,
    loop,
    headTerm: (done) => headTerm(journal, done),
    key: createHmac("sha256", token).update("skein key for calls").digest("base64url"),
    grant: ({ id, incarnation }, to) =>
      makeGrant(workerKey(token, id, incarnation), { to, what: "calls" }),
  });
}
