// Serves this master's own package at /skein.tgz, so that a new machine installs Skein from its cluster. It
// holds no secrets, and needs no token. So a request must cost little:
//
// - The package is packed once, at the first request. A failure is remembered for a while too.
// - A response is sent in pieces as its reader takes them, and ends if the reader stops.

import type { IncomingMessage, ServerResponse } from "node:http";
import { pipeline, Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import { asError } from "../../../lib/as-error.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { packagePath } from "../../../protocol/access/package.ts";
import { packInstallation } from "./own-package.ts";

export interface PackageDownloadOptions {
  /** The folder of the installation. Defaults to the one that this file is in. */
  readonly root?: string | undefined;
  readonly version: string;
  readonly clock: Clock;
  readonly log: Log;
}

const pieceBytes = 64 * 1024;
const stalledMs = 60_000;
const packAgainMs = 10_000;
const todo = "In a checkout, run `npm run build`. After an upgrade, restart the master.";

export class PackageDownload {
  readonly #options: PackageDownloadOptions;
  #packed: Promise<Buffer | undefined> | undefined;
  #packAgainAt = Infinity;

  constructor(options: PackageDownloadOptions) {
    this.#options = options;
  }

  /** Returns false, without responding, if the request is not for the package. */
  serve({ method, url }: IncomingMessage, response: ServerResponse): boolean {
    if (url !== packagePath || (method !== "GET" && method !== "HEAD")) return false;
    if (!this.#packed || this.#options.clock.now() >= this.#packAgainAt)
      this.#packed = this.#pack();
    void this.#packed.then((bytes) => {
      // The reader may have left meanwhile. `pipeline` would then throw.
      if (response.destroyed) return;
      response.setHeader("cache-control", "no-store");
      if (bytes) return send(bytes, method, response);
      response.writeHead(503, { "content-type": "text/plain; charset=utf-8" });
      response.end(
        `This master failed to package its installation. See its log for details. ${todo}\n`,
      );
    });
    return true;
  }

  async #pack(): Promise<Buffer | undefined> {
    const { root = ownRoot(), version, clock, log } = this.#options;
    this.#packAgainAt = Infinity;
    try {
      const { bytes, leftOut } = await packInstallation(root, version);
      if (leftOut.length > 0) {
        const what = `${packagePath} omits files that are missing or were edited since the build`;
        log.warn(what, { count: leftOut.length, first: leftOut[0] });
      }
      return bytes;
    } catch (error) {
      log.warn(`failed to serve ${packagePath}`, { root, why: asError(error).message, todo });
      this.#packAgainAt = clock.now() + packAgainMs;
      return undefined;
    }
  }
}

function ownRoot(): string {
  return fileURLToPath(new URL("../../../../", import.meta.url));
}

function send(bytes: Buffer, method: string, response: ServerResponse): void {
  response.writeHead(200, { "content-type": "application/gzip", "content-length": bytes.length });
  if (method === "HEAD") return void response.end();
  response.setTimeout(stalledMs, () => response.destroy());
  // An error means that the reader has left.
  pipeline(Readable.from(piecesOf(bytes)), response, () => {});
}

/** TLS would encrypt one large write into a copy of its own for each reader. */
function* piecesOf(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}
