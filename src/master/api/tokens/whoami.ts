// GET /v1/whoami: the bearer's name and role, and what a client needs to write a token for this cluster.

import type { State } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import { fingerprintOf } from "../../../lib/tls/certificate.ts";
import type { WhoamiView } from "../../../protocol/access/token-views.ts";
import type { Bearer } from "../../access/bearer.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { addressesOf } from "../../workers/greeting.ts";
import type { ApiContext, Call } from "../http/handler.ts";

export function handleWhoami(
  { master, hasOwnCertificate }: ApiContext,
  { bearer }: Call<"whoami">,
): Promise<WhoamiView> {
  const { tls } = master;
  return readState(master, (state) => {
    const token = state.tokens.get(bearer.hash ?? "");
    const { taskToken, scope } = bearer;
    return {
      name: token?.name ?? bearer.name,
      role: token?.role ?? roleWithoutRecord(bearer),
      ...(scope && { app: scope.app, queues: taskToken ? [] : [...scope.queues] }),
      invitation: bearer.party === "invitation",
      ...(token?.shared && { shared: true }),
      on: token?.on || null,
      expires: iso(token?.untilWall ?? 0),
      own: bearer.party === "master",
      ...(taskToken && { pass: { ...taskToken, job: state.jobs.get(taskToken.job)?.id ?? "" } }),
      journalId: state.journalId,
      pin: tls?.pin ?? null,
      fingerprint: tls ? fingerprintOf(tls.certificate).toString("base64") : null,
      masters: masterAddresses(master, state),
      ...(master.settings.publicUrl && { publicUrl: master.settings.publicUrl }),
      package: { needsFixedName: hasOwnCertificate || !tls },
    };
  });
}

function roleWithoutRecord({ scope, taskToken, party }: Bearer): WhoamiView["role"] {
  if (scope) return "app";
  if (taskToken) return "submitter";
  return party === "viewer" ? "viewer" : "admin";
}

export function masterAddresses({ identity, unconfirmed }: Master, state: State): string[] {
  return [...new Set([...identity.addresses, ...addressesOf(state, unconfirmed)])];
}
