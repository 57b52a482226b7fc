// GET /v1/gateways tells programs where to send calls. POST /v1/gateways/:gateway takes a gateway's heartbeat and
// answers with the table. Only the leader knows gateways, so a standby sends both to it.

import { isIP } from "node:net";
import { isLoopback } from "../../../lib/tls/dialer.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Heartbeat, GatewaysView } from "../../../protocol/services/gateway-views.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { isSilent } from "../../controllers/services/gateways.ts";
import type { HeartbeatAnswer, ServiceTerm } from "../../controllers/services/service-term.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { isPublic } from "../http/proxied.ts";
import { waitUntilDone } from "./waiting.ts";
import { idsFor } from "../../../core/tokens/token-table.ts";

export async function handleGateways(
  context: ApiContext,
  { query, request, reply }: Call<"gateways">,
): Promise<GatewaysView> {
  const { master } = context;
  const { items } = await waitUntilDone(
    context,
    { ms: query.wait ?? 0, response: reply.raw },
    () => {
      const all = termOf(master).gateways();
      return { items: all, done: all.some((one) => one.upToDate && !isSilent(one)) };
    },
  );
  // The key is withheld on the public port, because it cannot be revoked once a router has seen it (D14).
  return { key: isPublic(request.raw) ? "" : master.services.key, items };
}

export async function handleGatewayHeartbeat(
  { master, open }: ApiContext,
  { bearer, params, query, body: heartbeat, request }: Call<"gatewayBeat">,
): Promise<RouteResponse<"gatewayBeat">> {
  const id = params.gateway;
  if (bearer.party !== "master" && !master.loop.peek((state) => idsFor(state, bearer.hash)(id))) {
    throw new SkeinError("forbidden", `Token ${bearer.name} is not valid for gateway ${id}.`, {
      hint: bearer.shared
        ? "That id has its own token. Start the gateway with another --id."
        : `Start the gateway with --id ${bearer.name}.`,
    });
  }
  const heard = {
    id,
    heartbeat,
    url: urlOf(master, heartbeat, request.socket.remoteAddress ?? ""),
  };
  const term = termOf(master);
  let leave = () => {};
  const answer = await new Promise<HeartbeatAnswer>((resolve) => {
    leave = open.add(() => resolve({ ok: true, table: null }));
    term.heartbeat(heard, query.wait ?? 0, resolve);
  });
  leave();
  if (answer.ok) return { table: answer.table };
  throw answer.code === "not_leading" ? notLeading(master) : toError(answer);
}

function termOf(master: Master): ServiceTerm {
  const { term } = master.services;
  if (term) return term;
  throw notLeading(master);
}

const addressPattern = /^(\[[\da-f:.]+\]|[\w.-]+)(?::(\d{1,5}))?$/i;

/** @throws SkeinError `invalid` */
function urlOf({ identity }: Master, { listens, advertise, port }: Heartbeat, remote: string) {
  if (listens === "loopback") return null;
  const from = remote.replace(/^::ffff:(?=\d+\.)/, "").replace(/%.*/, "");
  // Other machines reach a gateway beside this master as they reach the master.
  const [own] = identity.addresses;
  const address = advertise ?? (own && isLoopback(from) ? new URL(own).hostname : from);
  const [, host, digits] =
    addressPattern.exec(isIP(address) === 6 ? `[${address}]` : address) ?? [];
  const url = `https://${host}:${digits ?? port}`;
  if (host !== undefined && URL.canParse(url)) return url;
  throw new SkeinError("invalid", `${JSON.stringify(address)} is neither HOST nor HOST:PORT.`, {
    hint: "Correct the gateway's --advertise.",
  });
}
