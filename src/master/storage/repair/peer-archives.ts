// Asks masters which batches their archives are missing, and compares the responses.

import { json } from "node:stream/consumers";
import { statusSchema } from "../../../protocol/views.ts";
import { openFromPeer, type PeerAccess } from "../../masters/peers/peer-http.ts";
import type { PeerArchive } from "./archive-repair.ts";

export interface SurveyOptions extends PeerAccess {
  readonly journalId: string;
}

const responseMs = 2_000;

/** Leaves out the addresses at which no master of this journal responds. Never rejects. */
export async function surveyArchives(
  addresses: readonly string[],
  options: SurveyOptions,
): Promise<PeerArchive[]> {
  const results = await Promise.allSettled(addresses.map((address) => ask(address, options)));
  return results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
}

async function ask(
  address: string,
  { token, dialer, journalId }: SurveyOptions,
): Promise<PeerArchive> {
  const signal = AbortSignal.timeout(responseMs);
  const body = await openFromPeer(address, "/v1/status", { token, dialer, signal });
  const { journal, master, archive } = statusSchema
    .pick({ journal: true, master: true, archive: true })
    .parse(await json(body));
  if (journal.id !== journalId) throw new Error(`${address} belongs to journal ${journal.id}`);
  const { gaps, bytes } = archive;
  const missing = gaps?.missing ?? [];
  const { id, incarnation, leads } = master;
  return { id, incarnation, address, leads, missing, bytes };
}
