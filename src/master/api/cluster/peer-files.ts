// The routes by which a new master copies another master's files (A6). They need the token. Clients do not
// use them, so they are not in the route table or the OpenAPI document.
//
//   GET /v1/peer/snapshot       the newest valid snapshot; a range resumes an interrupted copy
//   GET /v1/peer/archive        a copy of the archive, made for this request
//   GET /v1/peer/history        {"files": [{name, first, last, bytes}]}
//   GET /v1/peer/history/:file  one of those files
//   GET /v1/peer/position       {"position": {term, incarnation, index}}: the newest durable batch

import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { createReadStream } from "node:fs";
import { positionOf } from "../../../core/elections.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { look } from "../../loop/ask.ts";
import { fileNameHeader, peerFilePaths, peerPositionPath } from "../../peers/peer-http.ts";
import type { PeerFile } from "../../recovery/peer-files.ts";
import type { ApiContext } from "../http/handler.ts";
import { streamResponse } from "../http/stream-response.ts";
import { parseRange } from "../jobs/payloads.ts";

export function bindPeerRoutes(app: FastifyInstance, context: ApiContext): void {
  const { files } = context.master;
  app.get(peerFilePaths.snapshot, async (request, reply) => {
    return send(context, await files.snapshot(), request, reply);
  });
  app.get(peerFilePaths.archive, async (request, reply) => {
    return send(context, await files.archive(), request, reply);
  });
  app.get(peerFilePaths.history, async () => ({ files: await files.history() }));
  app.get(peerPositionPath, async () => ({ position: await look(context.master, positionOf) }));
  app.get(`${peerFilePaths.history}/:file`, async (request, reply) => {
    const { file } = request.params as { file: string };
    return send(context, await files.historyFile(file), request, reply);
  });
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
  try {
    await streamResponse(context, options, async (body) => {
      if (start === end) return;
      const source = createReadStream(file, { start, end: end - 1, highWaterMark: pieceBytes });
      body.onStop(() => source.destroy());
      // A stream without an encoding yields buffers.
      for await (const piece of source) await body.write(piece as Buffer);
    });
  } finally {
    await done();
  }
  return reply;
}

const pieceBytes = 256 * 1024;
