// GET /v1/payloads/:hash/copies and GET /v1/blobs. Only the leader knows where the copies are (B4).

import type { BlobsView, CopiesView } from "../../../protocol/data/data-views.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { listsKnown } from "../../data/relay/relay-parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { checkBlobs, unreadableBlobs } from "../../health/alerts/check-data.ts";

const atRiskMax = 100;

export async function handlePayloadCopies(
  { master }: ApiContext,
  { params: { hash } }: Call<"payloadCopies">,
): Promise<CopiesView> {
  await requireLists(master);
  const view = copiesView(master, hash);
  const isKnown = view.workers.length + view.masters.length + view.away.length > 0;
  if (isKnown || view.store || (await readState(master, ({ payloads }) => payloads.has(hash))))
    return view;
  const unknown = new SkeinError("not_found", `Payload ${hash} is not stored.`);
  throw master.relay.finder.mayReturn(hash) ?? unknown;
}

/** Redirects the client to the leader, and waits briefly for a new leader to receive its workers' lists of blobs. */
export async function requireLists(master: Master): Promise<void> {
  if (master.loop.leads) await listsKnown(master);
  if (!master.loop.leads) throw notLeading(master);
}

export function copiesView(master: Master, hash: string): CopiesView {
  const { blobs, payloads, copies, identity, relay } = master;
  const holders = blobs.copiesOf(hash);
  const ids = (serve: boolean) =>
    holders.flatMap(({ id, serves }) => (serves === serve ? id : [])).toSorted();
  const isHere = payloads.has(hash) || (ids(true).length === 0 && relay.leftovers.has(hash));
  const store = master.store?.find(hash)?.place;
  const isReadable = isHere || store !== undefined || ids(true).length > 0;
  return {
    hash,
    size: blobs.sizeOf(hash) ?? null,
    workers: ids(true),
    masters: [...(isHere ? [identity.id] : []), ...copies.standbysWith(hash)],
    away: isReadable ? ids(false) : [...blobs.whereabouts(hash).workers],
    ...(store && { store }),
  };
}

export async function handleBlobs({ master }: ApiContext): Promise<BlobsView> {
  if (!master.loop.leads) throw notLeading(master);
  return readState(master, (state) => {
    const summary = master.blobs.summary();
    const atRisk = [...summary.missingHashes, ...summary.singleHashes].slice(0, atRiskMax);
    return {
      complete: summary.isReady,
      names: state.names.size,
      blobs: summary.blobs,
      bytes: summary.bytes,
      oneCopy: summary.single,
      noCopy: summary.missing,
      ...(master.store && { unstored: summary.unstored }),
      atRisk: atRisk.map((hash) => copiesView(master, hash)),
      notes: [...unreadableBlobs(master), ...checkBlobs(master, state)].map(({ text }) => text),
      workers: summary.workers
        .filter(({ serves }) => serves)
        .toSorted((a, b) => a.number - b.number)
        .map(({ id, blobs, bytes, room, sentBytes, receivedBytes }) => {
          return { id, blobs, bytes, roomBytes: room.bytes, sentBytes, receivedBytes };
        }),
    };
  });
}
