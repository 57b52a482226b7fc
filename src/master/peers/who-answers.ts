// Who answers at an address: the only proof, beside a lock that the kernel holds, that another master lives. Asked of
// `/v1/status`, which every version answers.

import { connect } from "node:net";
import type { StatusView } from "../../protocol/views.ts";
import type { JournalPosition } from "../../protocol/model.ts";
import type { LoopIdentity } from "../loop/loop-ports.ts";
import { openFromPeer, peerPositionPath } from "./peer-http.ts";
import type { PeerGet } from "./peer-http.ts";

export interface Asks {
  readonly token: string;
  /** Masters of other journals are strangers. */
  readonly journalId: string;
  /** Of the process that asks: an address may lead back to it, from a container or through a proxy. */
  readonly identity: Pick<LoopIdentity, "id" | "incarnation">;
}

export interface Answering extends Pick<StatusView, "journal" | "master"> {
  /** Where it was found. */
  readonly address: string;
}

/** All are asked at once. Where nobody listens this is known after half a second at most … */
const connectMs = 500;
/** … and whoever listens may be busy: it is waited for a little longer, and then does not count. */
const answerMs = 3_000;

/** The other masters of this journal that answer at these addresses now, this process left out. */
export async function whoAnswers(
  addresses: readonly string[],
  { token, journalId, identity }: Asks,
): Promise<readonly Answering[]> {
  const asked = [...new Set(addresses)].map((address) =>
    ask(address, token).catch(() => undefined),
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

/** The newest batch that the master at this address has; undefined when it is too old to say. */
export async function positionAt(
  address: string,
  token: string,
): Promise<JournalPosition | undefined> {
  try {
    const signal = AbortSignal.timeout(answerMs);
    const { position } = (await readJson(address, peerPositionPath, { token, signal })) as {
      readonly position?: JournalPosition | null;
    };
    return position ?? undefined;
  } catch {
    return undefined; // it has answered before: what it said then is good enough
  }
}

async function ask(address: string, token: string): Promise<Answering | undefined> {
  if (!(await listens(new URL(address)))) return undefined;
  const signal = AbortSignal.timeout(answerMs);
  const status = (await readJson(address, "/v1/status", { token, signal })) as Partial<StatusView>;
  const { journal, master } = status;
  if (typeof journal?.id !== "string" || typeof master?.incarnation !== "string") {
    throw new Error(`${address} is no master of Skein`);
  }
  return { address, journal, master };
}

function listens({ hostname, port, protocol }: URL): Promise<boolean> {
  const host = hostname.replace(/^\[|\]$/g, "");
  const known = port === "" ? (protocol === "https:" ? 443 : 80) : Number(port);
  const socket = connect({ host, port: known, timeout: connectMs });
  return new Promise((resolve) => {
    const tell = (found: boolean) => {
      socket.destroy();
      resolve(found);
    };
    socket.on("connect", () => tell(true));
    socket.on("timeout", () => tell(false));
    socket.on("error", () => tell(false));
  });
}

async function readJson(address: string, path: string, get: PeerGet): Promise<object> {
  const pieces: Uint8Array[] = [];
  for await (const piece of await openFromPeer(address, path, get)) {
    pieces.push(piece as Uint8Array); // a stream without an encoding
  }
  return JSON.parse(Buffer.concat(pieces).toString()) as object;
}
