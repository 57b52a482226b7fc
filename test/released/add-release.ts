// Stores what the tests need of a release. First add its version to `releases`, and then run
//
//     npm run add-release -- VERSION PACKAGE.tgz DATA.tar [FILE…]
//
// PACKAGE.tgz is from `npm pack`. DATA.tar is a data directory with unfinished work, whose processes were killed.
// Further files are stored under their own names, such as a dump of PostgreSQL and the app that made the data.

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { askAll, type Recorded } from "./ask.ts";
import {
  batchesOf,
  fileOf,
  installRelease,
  publicTypesOf,
  releases,
  unpackData,
  type Release,
} from "./releases.ts";

const [version, packed, data, ...more] = process.argv.slice(2);
const release = releases.find((one) => one === version);
if (!release || !packed || !data) throw new Error("Give a listed version, a package and its data.");
mkdirSync(fileOf(release, ""), { recursive: true });
compress(trimmedPackage(packed), fileOf(release, "package.tar"));
compress(readFileSync(data), fileOf(release, "data.tar"));
for (const file of more) {
  const to = fileOf(release, basename(file));
  if (/\.(sql|tar)$/.test(file)) compress(readFileSync(file), to);
  else writeFileSync(to, readFileSync(file));
}
writeFileSync(fileOf(release, "answers.json"), linesOf(await record(release)));

/**
 * Keeps the modules, the CommonJS entry points and the public types. The other bundles, the dashboard and the
 * documents would more than double its size.
 */
function trimmedPackage(from: string): Buffer {
  const folder = mkdtempSync(join(tmpdir(), "skein-package-"));
  execFileSync("tar", ["xf", from, "--strip-components=1", "-C", folder]);
  const all = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const code = all.filter((path) => /^dist\/(commonjs\/.+|(?!dashboard\/).*\.js)$/.test(path));
  const types = publicTypesOf(folder).map((path) => join("dist", path));
  const files = ["package.json", ...code.toSorted(), ...types.toSorted()];
  const tar = execFileSync("tar", ["cf", "-", "-C", folder, ...files], { maxBuffer: Infinity });
  rmSync(folder, { recursive: true });
  return tar;
}

function compress(bytes: Buffer, path: string): void {
  const params = { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS };
  writeFileSync(`${path}.br`, brotliCompressSync(bytes, { params }));
}

/** Asks the release's own master about its data. */
async function record(own: Release): Promise<Recorded> {
  using installed = installRelease(own);
  const lastBatch = (await batchesOf(own)).at(-1)?.index ?? 0;
  const options = { workers: 0, dir: unpackData(own), cli: () => installed.cli };
  await using cluster = await ProcessCluster.start(options);
  return { lastBatch, answers: await askAll(cluster, lastBatch) };
}

/** One line for each response keeps the file small. */
function linesOf({ lastBatch, answers }: Recorded): string {
  const lines = Object.entries(answers).map((pair) =>
    pair.map((it) => JSON.stringify(it)).join(":"),
  );
  return `{"lastBatch":${lastBatch},"answers":{\n${lines.join(",\n")}\n}}\n`;
}
