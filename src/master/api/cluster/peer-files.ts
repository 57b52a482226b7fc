// The routes by which a new master copies another master's files (A6). They need an admin. Clients do not
// use them, so they are not in the route table or the OpenAPI document.
//
//   GET /v1/peer/snapshot       the newest valid snapshot; a range resumes an interrupted copy
//   GET /v1/peer/archive        a copy of the archive, made for this request after earlier ones are served
//   GET /v1/peer/history        {"files": [{name, first, last, bytes}], "snapshots": [name]}
//   GET /v1/peer/history/:file  one of those files
//   GET /v1/peer/position       {"position": {term, incarnation, index}, "fileId", "clusterName"}: the newest durable batch
//   GET /v1/peer/blobs          a line of hash and size for each blob in use that this master stores

import type { FastifyReply, FastifyRequest } from "fastify";
import { createReadStream } from "node:fs";
import { isUsedBlob } from "../../../core/data/users.ts";
import { positionOf } from "../../../core/masters/elections.ts";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { readState } from "../../deciding/loop/propose.ts";
import {
  fileNameHeader,
  peerBlobsPath,
  peerFilePaths,
  peerPositionPath,
} from "../../masters/peers/peer-http.ts";
import type { PeerFile } from "../../deciding/recovery/peer-files.ts";
import type { Router } from "../http/guard.ts";
import type { ApiContext } from "../http/handler.ts";
import { streamResponse } from "../http/stream-response.ts";
import { parseRange } from "../../../payloads/parse-range.ts";

/** A backup consists of the same files. */
const backup = { may: may.administer, act: "create a backup" };
const position = { may: may.replicate, act: "compare journals" };

export function bindPeerRoutes(router: Router, context: ApiContext): void {
  const { files } = context.master;
  router.get(peerFilePaths.snapshot, backup, async (request, reply) => {
    return send(context, await files.snapshot(), request, reply);
  });
  router.get(peerFilePaths.archive, backup, async (request, reply) => {
    return send(context, await copyArchive(context, request, reply), request, reply);
  });
  router.get(peerFilePaths.history, backup, async () => ({
    files: await files.history(),
    snapshots: await files.keptSnapshots(),
  }));
  router.get(peerPositionPath, position, async () => ({
    position: await readState(context.master, positionOf),
    fileId: context.master.journal.fileId?.(),
    clusterName: context.master.settings.clusterName,
  }));
  router.get(peerBlobsPath, backup, async (_request, reply) => sendBlobList(context, reply));
  router.get(`${peerFilePaths.history}/:file`, backup, async (request, reply) => {
    const { file } = request.params as { file: string };
    return send(context, await files.historyFile(file), request, reply);
  });
}

/**
 * A large archive can take longer to copy than a reader waits for a response, and a reader that retried would never
 * get one. So this sends `102 Processing` meanwhile, which restarts the timeout of readers of every version.
 */
async function copyArchive(
  { master, clock }: ApiContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<PeerFile> {
  const left = new AbortController();
  const why = new SkeinError("overloaded", "The archive is already being copied.");
  reply.raw.once("close", () => left.abort(why));
  const until = clock.now() + copyMsMax;
  let cancel = clock.after(processingMs, function sendProcessing() {
    // HTTP/1.0, which some proxies use, has no interim responses.
    if (left.signal.aborted || clock.now() > until || request.raw.httpVersion === "1.0") return;
    reply.raw.writeProcessing();
    cancel = clock.after(processingMs, sendProcessing);
  });
  return master.files.archive(left.signal).finally(() => cancel());
}

async function sendBlobList(context: ApiContext, reply: FastifyReply): Promise<FastifyReply> {
  const { payloads, loop } = context.master;
  await streamResponse(context, { reply, type: "text/plain" }, async (body) => {
    let [lines, scanned] = ["", 0];
    for (const hash of payloads.hashes()) {
      if (loop.peek((state) => isUsedBlob(state, hash)))
        lines += `${hash} ${payloads.size(hash)}\n`;
      if (++scanned % sliceHashes > 0) continue;
      await body.write(Buffer.from(lines));
      lines = "";
      await new Promise((resolve) => setImmediate(resolve));
    }
    await body.write(Buffer.from(lines));
  });
  return reply;
}

async function send(
  context: ApiContext,
  found: PeerFile | undefined,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  if (!found) throw new SkeinError("not_found", "This master has no such file.");
  const { file, size, name, done } = found;
  const asked = parseRange(request.headers.range, size);
  const range = asked === "outside" ? undefined : asked;
  const { start, end } = range ?? { start: 0, end: size };
  const headers = {
    "content-length": end - start,
    [fileNameHeader]: name,
    ...(range && { "content-range": `bytes ${start}-${end - 1}/${size}` }),
  };
  const options = { reply, type: "application/octet-stream", status: range ? 206 : 200, headers };
  // A reader that has stalled must not keep the archive's copy from the next one.
  reply.raw.setTimeout(stalledMs, () => reply.raw.destroy());
  try {
    await streamResponse(context, options, async (body) => {
      if (start === end) return;
      const { signal } = body;
      const source = createReadStream(file, {
        start,
        end: end - 1,
        highWaterMark: pieceBytes,
        signal,
      });
      // A stream without an encoding yields buffers.
      for await (const piece of source) await body.write(piece as Buffer);
    });
  } finally {
    await done();
  }
  return reply;
}

/** A reader waits ten minutes for a response. */
const processingMs = 4 * 60_000;
/** After this long the disk is assumed to hang, and the reader is left to time out. */
const copyMsMax = 12 * 3_600_000;
const stalledMs = 60_000;
const pieceBytes = 256 * 1024;
const sliceHashes = 5_000;
