// Finds out which master answers at an address. Apart from a kernel lock, a response is the only proof that
// another master is alive. The probe uses `/v1/status`, which every version serves.

import { connect } from "node:net";
import { unlessAborted } from "../../../lib/abort.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import type { JournalPosition } from "../../../protocol/model/cluster.ts";
import type { StatusView } from "../../../protocol/views.ts";
import type { MasterIdentity } from "../../deciding/state-machine/state-machine.ts";
import {
  getFromPeer,
  openFromPeer,
  peerPositionPath,
  type PeerGet,
  type PeerAccess,
} from "./peer-http.ts";

export interface Asks extends PeerAccess {
  /** Masters of other journals are ignored. */
  readonly journalId: string;
  /** The asking process. An address may lead back to it, from a container or through a proxy. */
  readonly identity: Pick<MasterIdentity, "id" | "incarnation">;
}

export interface Answering extends Pick<StatusView, "journal" | "master"> {
  readonly address: string;
}

/** Addresses are probed in parallel, so dead ones cost this long in total. */
const connectMs = 500;
/** A master that listens may be busy, so it gets longer to respond. */
const answerMs = 3_000;

/** Returns the other masters of this journal that answer at these addresses. */
export async function whoAnswers(
  addresses: readonly string[],
  { token, dialer, journalId, identity }: Asks,
): Promise<readonly Answering[]> {
  const asked = [...new Set(addresses)].map((address) =>
    ask(address, { token, dialer }).catch(() => undefined),
  );
  return (await Promise.all(asked)).filter(
    (found) =>
      found !== undefined &&
      found.journal.id === journalId &&
      found.master.incarnation !== identity.incarnation,
  ) as readonly Answering[]; // undefined is left out
}

/** Whether another process answers at one of these addresses by this master's id. */
export async function namesakeAnswers(addresses: readonly string[], asks: Asks): Promise<boolean> {
  const found = await whoAnswers(addresses, asks);
  return found.some(({ master }) => master.id === asks.identity.id);
}

/**
 * Detects a master without using its token. Over TLS it must have this key. A plain address is on loopback, and has no
 * key.
 */
export async function requiresAuthentication(address: string, pin: string): Promise<boolean> {
  const dialer = new Dialer(address.startsWith("https:") ? { pin } : {});
  const signal = AbortSignal.timeout(connectMs + answerMs);
  const sent = getFromPeer(address, "/v1/status", { token: "none", dialer, signal });
  // Only a response proves that a master runs.
  const answer = await unlessAborted(sent, signal).catch(() => undefined);
  answer?.body.on("error", () => {}).destroy();
  return answer?.status === 401;
}

/** Returns the newest batch of the master at this address, its journal's file and its cluster's name. */
export async function positionAt(
  address: string,
  { token, dialer }: PeerAccess,
): Promise<{
  readonly position?: JournalPosition | null;
  readonly fileId?: string;
  readonly clusterName?: string;
}> {
  try {
    const signal = AbortSignal.timeout(answerMs);
    return await readJson(address, peerPositionPath, { token, dialer, signal });
  } catch {
    return {}; // the caller falls back on the status that it already has
  }
}

async function ask(address: string, { token, dialer }: PeerAccess): Promise<Answering | undefined> {
  if (!(await listens(new URL(address)))) return undefined;
  const signal = AbortSignal.timeout(answerMs);
  const status = (await readJson(address, "/v1/status", {
    token,
    dialer,
    signal,
  })) as Partial<StatusView>;
  const { journal, master } = status;
  if (typeof journal?.id !== "string" || typeof master?.incarnation !== "string") {
    throw new Error(`${address} is not a Skein master`);
  }
  return { address, journal, master };
}

function listens({ hostname, port, protocol }: URL): Promise<boolean> {
  const host = hostname.replace(/^\[|\]$/g, "");
  const known = port === "" ? (protocol === "https:" ? 443 : 80) : Number(port);
  const socket = connect({ host, port: known, timeout: connectMs });
  return new Promise((resolve) => {
    const settle = (found: boolean) => {
      socket.destroy();
      resolve(found);
    };
    socket.on("connect", () => settle(true));
    socket.on("timeout", () => settle(false));
    socket.on("error", () => settle(false));
  });
}

async function readJson(address: string, path: string, get: PeerGet): Promise<object> {
  const pieces: Uint8Array[] = [];
  for await (const piece of await openFromPeer(address, path, get)) {
    pieces.push(piece as Uint8Array); // a stream without an encoding
  }
  return JSON.parse(Buffer.concat(pieces).toString()) as object;
}
