// POST /v1/join: exchanges an invitation for a token (D4). The answer to a new master holds the cluster's
// secrets (M4), so it is sent only after the core has counted the use, or has recognized a repeat.

import { hash as hashOf } from "node:crypto";
import { hostname } from "node:os";
import { joinedName } from "../../../core/tokens/tokens.ts";
import { tokenPrefix } from "../../../protocol/access/token.ts";
import type { JoinedView } from "../../../protocol/access/token-views.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { TokenRole } from "../../../protocol/model/cluster.ts";
import type { Bearer } from "../../access/bearer.ts";
import { unknownToken } from "../../access/token-refusal.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { masterAddresses } from "./whoami.ts";

export async function handleJoin(
  context: ApiContext,
  { bearer, body, reply }: Call<"join">,
): Promise<JoinedView> {
  const { master, bearers } = context;
  const { hash, on, name: chosen = on } = body;
  const invited = master.loop.peek(({ tokens }) => tokens.get(bearer.hash ?? ""));
  if (!invited) throw unknownToken();
  const { role, hash: invitation } = invited;
  // A spent invitation gets no further than this, unless it may be repeating its own join.
  const isRepeat = master.loop.peek(({ tokens }) => tokens.get(hash)?.from === invitation);
  if (!isRepeat) await bearers.find(invitation);
  for (const text of [chosen, on]) checkNoSecret(master, text);
  const secrets = role === "master" ? { master: secretsOf(master) } : {};
  const connected = isConnected(master, role, joinedName(invited, chosen));
  const request = { kind: "join", invitation, hash, name: chosen, on, connected } as const;
  const { token } = await propose(master, request, 1_024).catch(explained(context, bearer));
  reply.header("cache-control", "no-store");
  const masters = await readState(master, (state) => masterAddresses(master, state));
  return { role, name: token.name, masters, journalId: master.journal.journalId, ...secrets };
}

/** Names go into the journal and into messages, so a token that was pasted as a name is refused. */
export function checkNoSecret({ token }: Master, name: string): void {
  if (!name.startsWith(tokenPrefix) && hashOf("sha256", name) !== hashOf("sha256", token)) return;
  throw new SkeinError("invalid", "A token was passed where a name was expected.", {
    hint: "Specify a name, such as ana. `skein token list` shows the token names.",
  });
}

/** Returns what a new master needs. @throws SkeinError `conflict` if no other machine can be a master */
export function secretsOf({
  journal,
  journalUrl,
  tls,
  token,
}: Master): NonNullable<JoinedView["master"]> {
  if (journal.engine === "sqlite") {
    const message = `The journal is a file on ${hostname()}, so no other machine can become the leader.`;
    const hint = "Move it to etcd with `skein journal move`: see docs/reference/etcd.md.";
    throw new SkeinError("conflict", message, { hint });
  }
  if (journal.engine === "postgres") {
    throw new SkeinError("conflict", "A master on PostgreSQL needs no invitation.", {
      hint: "Run `skein master --listen` there with the same SKEIN_JOURNAL, and with SKEIN_TOKEN and SKEIN_KEY if this master has them.",
    });
  }
  if (tls) return { token, key: tls.key, certificate: tls.certificate, journalUrl };
  throw new SkeinError("conflict", "This master is not listening for other machines.", {
    hint: "Start it with --listen.",
  });
}

/** Whether a worker or master of this name answers, so that no other machine may take the name (M1). */
export function isConnected(master: Master, role: TokenRole, name: string): boolean {
  const { identity, peers, sessions } = master;
  if (role === "master") return [identity, ...peers.live()].some(({ id }) => id === name);
  return role === "worker" && sessions.hearsId(name);
}

/**
 * The core refuses a token that ended while its request waited. This replaces that refusal with the error of the auth
 * check.
 */
export function explained({ bearers }: ApiContext, { hash }: Bearer) {
  return async (error: unknown): Promise<never> => {
    const isSpent = error instanceof SkeinError && error.code === "unauthorized";
    if (isSpent && hash !== undefined) await bearers.find(hash);
    throw error;
  };
}
