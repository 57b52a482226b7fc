// The routes that list, create and revoke tokens and invitations.

import {
  actingName,
  generationOf,
  tokensNamed,
  tokenStatus,
  vouchesFor,
} from "../../../core/tokens/token-table.ts";
import type { State, Token } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import { may } from "../../../protocol/access/may.ts";
import type { EndedTokensView, TokenView } from "../../../protocol/access/token-views.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { requireAccess } from "../../access/bearer.ts";
import { signatureHeader } from "../../access/derivation.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { isEqual } from "../http/login.ts";
import { changeOnce } from "../resends/request-facts.ts";
import { checkNoSecret, explained, isConnected, secretsOf } from "./join.ts";

const jobsShownMax = 100;

export function handleTokens(
  { master, clock }: ApiContext,
  { query }: Call<"tokens">,
): Promise<RouteResponse<"tokens">> {
  return readState(master, (state) => {
    const items = viewsOf(state, clock.wall());
    return { items: query.all === "1" ? items : items.filter(isActive) };
  });
}

export async function handleMakeToken(
  context: ApiContext,
  call: Call<"makeToken">,
): Promise<TokenView> {
  const { master, clock } = context;
  const { bearer, body, request } = call;
  const { role, name = "", invitation } = body;
  if (!invitation || role !== "worker") {
    const act = invitation ? "invite users and masters" : "create a token";
    requireAccess(bearer, { may: may.administer, act });
  }
  // A token would outlive the session that made it.
  if (!request.headers.authorization) {
    const hint = "Run `skein invite` or `skein token create`.";
    throw new SkeinError("forbidden", "A browser session cannot create tokens.", { hint });
  }
  checkSignedIfDerived(context, call);
  for (const text of [name, body.app ?? "", ...(body.queues ?? [])]) checkNoSecret(master, text);
  // The admin should learn now that no master can join, and not on the other machine.
  if (invitation && role === "master") secretsOf(master);
  const connected = isConnected(master, role, name);
  const { token } = await propose(
    master,
    { kind: "makeToken", actor: bearer, ...body, connected },
    1_024,
  );
  return tokenView(token, clock.wall());
}

/** A router has seen the CLI's derived token, and must not be able to exchange it for a long-lived token (D22). */
function checkSignedIfDerived(
  { master, bearers }: ApiContext,
  { bearer, body, request }: Call<"makeToken">,
): void {
  const own = master.loop.peek(({ tokens }) => tokens.get(bearer.hash ?? ""));
  if (!own || !generationOf(own)) return;
  const signature = String(request.headers[signatureHeader]);
  if (isEqual(signature, bearers.derived.derivation.signTerms(own.hash, body))) return;
  throw new SkeinError("forbidden", "A derived token alone cannot create other tokens.", {
    hint: "Run `skein token create --database NAME`.",
  });
}

export async function handleLeave(
  context: ApiContext,
  { bearer, reply }: Call<"leave">,
): Promise<RouteResponse<"leave">> {
  const { name, hash } = bearer;
  if (bearer.shared) {
    throw new SkeinError(
      "forbidden",
      "This token is shared, so a single worker cannot revoke it.",
      {
        hint: `Stop the worker. An admin can revoke the token for all workers with \`skein token revoke ${name}\`.`,
      },
    );
  }
  context.requests.spare(reply.raw);
  const request = { kind: "endTokens", actor: bearer, name, hash } as const;
  await propose(context.master, request).catch(explained(context, bearer));
  return { name, done: true };
}

export async function handleEndTokens(
  context: ApiContext,
  call: Call<"endTokens">,
): Promise<EndedTokensView> {
  const { bearer, reply } = call;
  const { name } = call.params;
  const { master, clock } = context;
  if (name === bearer.name) context.requests.spare(reply.raw);
  else requireAccess(bearer, { may: may.administer, act: "revoke another user's tokens" });
  checkNoSecret(master, name);
  const bytes = 256 + 70 * master.loop.peek((state) => tokensNamed(state, name).length);
  const revoke = () => propose(master, { kind: "endTokens", actor: bearer, name }, bytes);
  await changeOnce(master, call, revoke).catch(explained(context, bearer));
  return readState(master, (state) => {
    const views = viewsOf(state, clock.wall());
    const named = views.filter((view) => view.name === name && view.ended);
    const last = named
      .map(({ ended }) => ended?.at ?? "")
      .sort()
      .at(-1);
    return {
      name,
      // These come from the state, so that a request whose answer was lost gets the same answer again.
      ended: named.filter(({ ended }) => ended?.at === last),
      ...jobsOf(state, name),
      services: servicesActingAs(state, name),
      ...schedulesOf(state, name, clock.wall()),
      made: views.filter((view) => view.by === name && isActive(view)),
    };
  });
}

/** The newest unfinished jobs that were submitted under this name, and the number of all of them. */
function jobsOf(state: State, name: string) {
  const jobs: { id: string; name: string }[] = [];
  let jobsTotal = 0;
  for (const job of state.jobs.scan({ newestFirst: true })) {
    const { by, serves, task } = job.kind.spec;
    if (by !== name || serves || job.ended !== "") continue;
    if (jobsTotal++ < jobsShownMax) jobs.unshift({ id: job.id, name: task });
  }
  return { jobs, jobsTotal };
}

/** The schedules that have stopped. Those of an app continue while it has a token under another name. */
function schedulesOf(state: State, name: string, wall: number): { schedules?: string[] } {
  const tokens = [...state.tokens.values()];
  const owners = [...new Set(tokensNamed(state, name).map(actingName))].filter(
    (by) => !tokens.some((token) => vouchesFor(token, by, wall)),
  );
  const own = [...state.schedules.values()].filter((one) => owners.includes(one.settings.spec.by));
  return own.length === 0 ? {} : { schedules: own.map((one) => one.name).sort() };
}

function servicesActingAs({ services }: State, name: string): string[] {
  const records = [...services.values()].map(({ record }) => record);
  const acting = records.filter(({ by, removed }) => by === name && !removed);
  return acting.map((record) => record.name).sort();
}

/** Omits the receipts of masters' joins. They grant no access, and revoking one would not remove the master. */
function viewsOf({ tokens }: State, wall: number): TokenView[] {
  const shown = [...tokens.values()].filter(
    ({ role, invitation }) => invitation || role !== "master",
  );
  return shown.map((token) => tokenView(token, wall));
}

function isActive({ state }: TokenView): boolean {
  return state === "active";
}

const states = { valid: "active", usedUp: "used", expired: "expired", ended: "ended" } as const;

function tokenView(token: Token, wall: number): TokenView {
  const { name, role, invitation, by, ended } = token;
  return {
    name,
    role,
    invitation: invitation !== null,
    ...(token.shared && { shared: true }),
    ...(token.scope && { app: token.scope.app, queues: [...token.scope.queues] }),
    usesLeft: invitation && invitation.uses !== 0 ? invitation.uses - invitation.used : null,
    on: token.on || null,
    by,
    created: new Date(token.madeWall).toISOString(),
    expires: iso(token.untilWall),
    state: states[tokenStatus(token, wall)],
    ended: ended && { by: ended.by, at: new Date(ended.wall).toISOString() },
  };
}
