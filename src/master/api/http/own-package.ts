// Packs the installation that this master runs from as an npm package. It works alike in a checkout and in a
// local or global install, also in one that came from another master.
//
// The package is public. So it has only the files that the build has listed (scripts/list-package.mjs), and
// each only with the bytes that it had then. A file that was added or edited since may hold a secret.

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { blockBytes, encodeHeader, entryType, paddingOf } from "../../../lib/tar/format.ts";

export interface OwnPackage {
  readonly bytes: Buffer;
  /** The listed files that are missing or have changed, and that Skein runs without. */
  readonly leftOut: readonly string[];
}

interface Contents {
  readonly manifest: { readonly version: string };
  readonly shrinkwrap: object;
  /** The SHA-256 of each file, by its path. */
  readonly files: Readonly<Record<string, string>>;
}

const contentsPath = "dist/package-contents.json";
const neededToRun = /^dist\/.*(?<!\.d\.ts)$/;
const executable = /^dist\/cli\/main\.js$|\.sh$/;

/** Equal installations give equal bytes. @throws Error if the installation is not the build of this version */
export async function packInstallation(root: string, version: string): Promise<OwnPackage> {
  const listing = await readFile(join(root, contentsPath)).catch((cause: unknown) => {
    throw new Error(`${contentsPath} cannot be read`, { cause });
  });
  const { manifest, shrinkwrap, files } = JSON.parse(listing.toString()) as Contents; // The build wrote it.
  if (manifest.version !== version) {
    throw new Error(
      `version ${manifest.version} is installed, but this master is running ${version}`,
    );
  }
  const leftOut: string[] = [];
  async function* entries() {
    yield entryOf("package.json", Buffer.from(JSON.stringify(manifest, null, 2)));
    yield entryOf("npm-shrinkwrap.json", Buffer.from(JSON.stringify(shrinkwrap, null, 2)));
    yield entryOf(contentsPath, listing);
    for (const [path, hash] of Object.entries(files)) {
      const bytes = await readFile(join(root, path)).catch(() => undefined);
      if (bytes && createHash("sha256").update(bytes).digest("base64url") === hash) {
        yield entryOf(path, bytes);
      } else if (neededToRun.test(path)) throw new Error(`${path} has changed since the build`);
      else leftOut.push(path);
    }
    yield Buffer.alloc(2 * blockBytes);
  }
  return { bytes: await pipeline(entries, createGzip(), buffer), leftOut };
}

function entryOf(path: string, bytes: Buffer): Buffer {
  const size = bytes.length;
  const file = { type: entryType.file, path: `package/${path}`, size, target: "" };
  const header = encodeHeader({ ...file, mode: executable.test(path) ? 0o755 : 0o644, age: 0 });
  return Buffer.concat([header, bytes, Buffer.alloc(paddingOf(size))]);
}
