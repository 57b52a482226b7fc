// What a session's token allows: the ids that it may claim (D9, D17), and the messages of an app's worker (D18).

import type { State } from "../../core/state.ts";
import { idsFor } from "../../core/tokens/token-table.ts";
import { workerIdPrefix } from "../../protocol/access/app-scope.ts";
import { isBlobNews } from "../../protocol/data/blob-messages.ts";
import type { WorkerMessage } from "../../protocol/messages.ts";
import type { SessionsPorts, WorkerSession } from "./session-ports.ts";

/** Returns why the session may not say hello under this id. Otherwise it notes whether its token is an app's. */
export function claimId(
  ports: SessionsPorts,
  session: WorkerSession,
  id: string,
): string | undefined {
  const { loop } = ports;
  const { token: hash, connection } = session;
  if (hash === undefined) return undefined;
  const token = loop.peek(({ tokens }) => tokens.get(hash));
  if (token?.scope) session.appToken = hash;
  const refusal = loop.peek((state) => checkId(state, hash, id));
  if (!refusal) return undefined;
  ports.onForbidden?.(refusal.why, { remote: connection.remote, by: token?.name ?? "" });
  return `${refusal.why} ${refusal.todo}`;
}

function checkId(state: State, hash: string, id: string) {
  if (idsFor(state, hash)(id)) return undefined;
  const { name = "", shared, scope } = state.tokens.get(hash) ?? {};
  if (scope) {
    const why = `The token of app ${scope.app} is not valid for worker ${id}.`;
    const todo = `It is only for createWorker({ app: "${scope.app}" }), whose ids begin with ${workerIdPrefix(scope.app)}.`;
    return { why, todo };
  }
  const [why, option] = shared
    ? [`Worker ${id} has its own token.`, "another --id"]
    : [`This token is for worker ${name}, not for ${id}.`, `--id ${name}`];
  return { why, todo: `Start it with ${option}, or join again.` };
}

/**
 * Returns the message as the leader may trust it, or undefined if it must be ignored. An app's worker keeps no blobs
 * and runs no replicas. If it could claim to, it would be sent the data of other jobs.
 */
export function withinRights(
  { appToken }: WorkerSession,
  message: WorkerMessage,
): WorkerMessage | undefined {
  if (message.kind !== "register") {
    const isBeyond = appToken !== undefined && (message.kind === "serving" || isBlobNews(message));
    return isBeyond ? undefined : message;
  }
  const { appToken: _claimed, ...info } = message.info;
  if (appToken === undefined) return { ...message, info };
  // The leader dials an offered port before the core has refused the registration.
  const { data: _offer, ...rest } = message;
  return { ...rest, info: { ...info, appToken } };
}
