// Exchanges an invitation for a token of this machine's own (D4).
//
// - The new secret is on disk before its hash is sent, and stays there until the answer is stored. A second try
//   therefore sends the same hash, which neither makes a second token nor takes a second use.
// - Whatever can be refused on this machine is refused before the invitation is used.

import { accessSync, constants, existsSync, readFileSync, rmSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { Client } from "../../client/index.ts";
import { makeDir } from "../../lib/files/make-dir.ts";
import { makeWholeSync } from "../../lib/files/whole-file.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import type { JoinedView } from "../../protocol/access/token-views.ts";
import { newToken, parseToken } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import {
  createJoined,
  isSameCluster,
  readIntact,
  workerFile,
  writeJoined,
  type Joined,
} from "../../sdk/joined.ts";
import { defaultDataDir, hostOf } from "../../sdk/locate.ts";
import { clientOf } from "../connection/connection.ts";
import { hashOfToken, listeningUrls } from "../connection/invitation.ts";
import { idOfHost } from "../daemon/worker-offer.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { checkMasterDir } from "./master-dir.ts";
import { fileFor, type JoinTarget } from "./join-target.ts";

export interface Offer extends JoinTarget {
  readonly url: string;
  /** An invitation, or a token that is stored as it is. */
  readonly token: string;
  readonly id: string | undefined;
}

export type Redeemed =
  | { readonly kind: "stored"; readonly joined: Joined }
  /** The caller stores a master's answer, and then calls `stored`. */
  | { readonly kind: "master"; readonly answer: JoinedView; readonly stored: () => void };

export async function redeem(offer: Offer, cli: Cli): Promise<Redeemed> {
  const { url, id = idOfHost() } = offer;
  const client = await clientAt([url], offer.token, cli);
  const invitation = hashOfToken(offer.token);
  // Hosts that share the directory must not share the secret.
  const pending = join(offer.dataDir, `joining-${invitation.slice(0, 16)}@${hostOf(offer.env)}`);
  const offered = await client.whoami().catch((error: unknown) => {
    // An earlier try may have taken the invitation's last use.
    const isRefused = error instanceof SkeinError && error.code === "unauthorized";
    if (!isRefused || !existsSync(pending)) throw error;
  });
  if (offered && !offered.invitation) return store(offer, offered, offer.token);
  if (offered?.role === "master") await checkMasterDir(offer.dataDir, offered.journalId);
  else if (offered) {
    const name = offered.role === "worker" ? id : offered.name;
    const folder = dirname(await fileFor({ ...offered, name, url, token: offer.token }, offer));
    makeDir(folder, 0o700);
    accessSync(folder, constants.W_OK);
  }
  const token = secretIn(pending, offer.token);
  const stored = () => rmSync(pending, { force: true });
  const hash = hashOfToken(token);
  const joinAs = (name: string) => client.join({ hash, name, on: hostname() || id });
  const isFree = offered?.role === "worker" && offer.id === undefined;
  const joining = isFree ? joinUnderFreeName(joinAs, { ...offer, id, hash }, cli) : joinAs(id);
  const answer = await joining.catch((error: unknown) => {
    // After a conflict the secret is useless: the cluster has either not accepted it, or has revoked it.
    if (isConflict(error)) stored();
    throw error;
  });
  if (answer.role === "master") {
    // A repeated join learns its role only now, and the directory may have been used since the first try.
    if (!offered) await checkMasterDir(offer.dataDir, answer.journalId, "used");
    return { kind: "master", answer, stored };
  }
  const redeemed = await store(offer, answer, token);
  stored();
  return redeemed;
}

async function store(offer: Offer, answer: JoinedView, token: string): Promise<Redeemed> {
  const { name, role, journalId } = answer;
  const [masters, invitation] = [listeningUrls(answer), hashOfToken(offer.token)];
  const host = role === "worker" ? hostOf(offer.env) : undefined;
  const fields = { name, role, url: offer.url, masters, journalId, invitation, token, host };
  // Another host may create the file at any moment, so it is chosen again before anything is replaced.
  const fresh = { ...fields, file: await fileFor(fields, offer) };
  if (createJoined(fresh)) return { kind: "stored", joined: fresh };
  const file = await fileFor(fields, offer);
  // A worker that is invited again, as after --new-key, must not lose its sandbox.
  const joined = { ...fields, file, workerWords: readIntact([file])[0]?.workerWords };
  writeJoined(joined);
  return { kind: "stored", joined };
}

/** Whether the join command can create a worker other than this one. An old command in a unit file cannot. */
export async function canJoinBeside(
  worker: Joined,
  { url, token }: Pick<Offer, "url" | "token">,
  cli: Cli,
): Promise<boolean> {
  if (hashOfToken(token) !== worker.invitation) return true;
  try {
    return (await (await clientAt([url], token, cli)).whoami()).invitation;
  } catch (error) {
    if (error instanceof SkeinError) return false;
    throw error;
  }
}

/**
 * A worker takes its host's name, unless that name is in use. The fallback is not a numbered name such as `vm-2`, which
 * may belong to a worker that is offline: joining under a name revokes that name's token.
 */
async function joinUnderFreeName(
  joinAs: (name: string) => Promise<JoinedView>,
  { id, hash, token, dataDir, env }: Offer & { readonly id: string; readonly hash: string },
  cli: Cli,
): Promise<JoinedView> {
  const second = `${id}-${hash.slice(0, 6)}`;
  const usual = resolve(defaultDataDir(env));
  const [first] = usual === resolve(dataDir) ? [] : readIntact([workerFile(usual, env)]);
  const isTakenHere = first?.name === id && isSameCluster(first.token, token);
  const answer = await joinAs(isTakenHere ? second : id).catch((error: unknown) => {
    if (isTakenHere || !isConflict(error)) throw error;
    return joinAs(second);
  });
  if (answer.name === second) cli.say(`The name ${id} is taken, so this worker is ${second}.`);
  return answer;
}

function isConflict(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "conflict";
}

/** Returns the token that an earlier try wrote to the file, or writes a new one. */
function secretIn(file: string, invitation: string): string {
  makeDir(dirname(file), 0o700);
  makeWholeSync(file, `${newToken(parseToken(invitation)?.pin)}\n`);
  const token = readFileSync(file, "utf8").trim();
  if (parseToken(token)) return token;
  throw usageError(
    `${file} is corrupt: it does not contain a token.`,
    "Delete the file, and paste the line again.",
  );
}

/** Returns a client that uses these addresses and this token, whatever the environment says. */
export function clientAt(masters: readonly string[], token: string, cli: Cli): Promise<Client> {
  const dialer = new Dialer({ pin: parseToken(token)?.pin });
  const hint = "Check the address, and that a master is running there.";
  return clientOf({ masters, token, dialer, hint }, cli.io.env, (text) => cli.say(text));
}
