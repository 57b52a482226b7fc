// Serves a master's API and WebSockets on its port, and keeps its address in the journal up to date.

import type { Server } from "node:http";
import { systemClock } from "../../lib/clock.ts";
import { sessionPath } from "../../protocol/messages.ts";
import { peerPath } from "../../protocol/routes.ts";
import { linkPath } from "../../protocol/routes/link.ts";
import { createApi, type Api } from "./api.ts";
import type { ExtraPorts } from "./extra-ports.ts";
import { notLeading } from "./http/not-leading.ts";
import { PublicUpgrades } from "./public-upgrades.ts";
import type { Master } from "../wiring/parts.ts";
import { holdsLease } from "../masters/leading/known-leader.ts";
import { servePeers } from "../masters/peers/peer-server.ts";
import type { ListenPlan } from "../../lib/port/listen-options.ts";
import { openListeners, type Listeners } from "../../lib/port/listeners.ts";
import { withSkeinCode } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { serveUpgrades, type ServeSocket } from "../access/sockets/upgrades.ts";
import { publicSessionPath } from "../workers/public-sessions.ts";
import { servePublicSessions, serveSessions } from "../workers/session-server.ts";

/** Starts listening, and adds the address to this master's identity. */
export async function serve(
  master: Master,
  plan: ListenPlan,
  extra: ExtraPorts,
  opening: AsyncDisposableStack,
): Promise<Listeners & { readonly unusedMs: () => number }> {
  const api = createApi(master, { hasOwnCertificate: plan.certificate !== undefined });
  let closePort = async () => {};
  // Close these concurrently. A listener waits for its open streams, which end only when the API closes.
  opening.defer(
    async () => void (await Promise.all([closePort(), extra[Symbol.asyncDispose](), api.close()])),
  );
  const { server } = api;
  const { log, tls } = master;
  const unusedMs = watchUse(server);
  const upgrades = new PublicUpgrades(master);
  const { divert } = upgrades;
  opening.defer(() => upgrades.close());
  opening.defer(serveUpgrades({ ...api, divert, paths: socketsOf(master, api) }));
  opening.defer(() => api.links.close());
  const onMoved = (address: string) => moved(master, address);
  const port = { http: server, plan, tls, log, onMoved, silentMs: limits.silentConnectionMs };
  await extra.closeStartupServer();
  const listeners = await openListeners(port).catch(withSkeinCode);
  closePort = () => listeners.close();
  master.identity.addresses.push(listeners.address);
  await extra.serve(server);
  return { ...listeners, unusedMs };
}

/** Returns a function that tells for how long the server has had no connection. */
function watchUse(server: Server): () => number {
  let open = 0;
  let closedAt = systemClock.now();
  const onClose = () => {
    open--;
    closedAt = systemClock.now();
  };
  server.on("connection", (socket) => {
    open++;
    socket.once("close", onClose);
  });
  return () => (open > 0 ? 0 : systemClock.now() - closedAt);
}

export function socketsOf(master: Master, { links }: Api): Record<string, ServeSocket> {
  const { sessions, copies, peers, log, tls, nearest, clock } = master;
  const { parsedBytesMax } = master.memory;
  const isBlob = (hash: string) => master.blobs.isBlob(hash);
  const options = { sessions, clock, log, copies, isBlob, parsedBytesMax };
  // A leader that is cut off from the journal cannot learn that another master has replaced it.
  const mayBeDeposed = () => master.leadership.newsAgeMs() > limits.suspectAfterMs;
  const isIsolated = () =>
    master.presence !== undefined && (master.presence.isApart || mayBeDeposed());
  return {
    [sessionPath]: serveSessions({ ...options, isIsolated, ...(tls && { nearest }) }),
    [publicSessionPath]: servePublicSessions(options, {
      refusal: () => (holdsLease(master) ? undefined : notLeading(master)),
      mayBeDeposed,
    }),
    [linkPath]: links,
    [peerPath]: servePeers({ peers, log }),
  };
}

function moved({ identity, loop, peers, log }: Master, address: string): void {
  const todo = `On machines that have joined, run: skein join ${new URL(address).host}`;
  log.warn("this machine's address has changed", { address, todo });
  identity.addresses[0] = address;
  if (loop.leads) {
    // If this request is lost with the leadership, this master's next hello carries the address.
    return loop.request({ kind: "joinMaster", ...identity, addresses: [address] }, 256, () => {});
  }
  // A standby announces its address in its hello, so it reconnects to the leader.
  peers.followed(null);
  peers.followed(loop.peek(({ leader }) => leader));
}
