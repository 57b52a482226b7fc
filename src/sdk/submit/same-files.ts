// Keeps the idempotency key of a command valid when only the times of its files have changed, as after a fresh
// checkout. A folder's hash depends on the order of those times, so the master refuses such a submit. The
// command is then submitted with the files of the existing job.

import { createHash } from "node:crypto";
import type { CallOptions, Client } from "../../client/index.ts";
import { readEntries } from "../../lib/tar/reader.ts";
import { isSentLayout } from "../../values/layout.ts";
import type { CommandFile } from "../../protocol/model.ts";
import { download } from "../data/download.ts";

/** Whether both lists have the same names, contents, links and executable bits. */
export async function areSameFiles(
  client: Client,
  lists: readonly [readonly CommandFile[], readonly CommandFile[]],
  options: CallOptions,
): Promise<boolean> {
  const [known = [], own = []] = lists.map((list) => list.filter((file) => !isSentLayout(file)));
  if (known.length !== own.length) return false;
  for (const [i, file] of own.entries()) {
    const other = known[i];
    if (!other || locationOf(other) !== locationOf(file)) return false;
    if (other.hash === file.hash) continue;
    if (file.encoding !== "tar") return false;
    const [a, b] = await Promise.all([other, file].map((one) => contentsOf(client, one, options)));
    if (a === undefined || a !== b) return false;
  }
  return true;
}

function locationOf({ name, encoding, executable, shared }: CommandFile): string {
  return JSON.stringify([name, encoding, executable, shared]);
}

/** A hash of a stored folder without its times. Returns undefined if the folder cannot be read. */
async function contentsOf(client: Client, folder: CommandFile, { signal }: CallOptions) {
  const hash = createHash("sha256");
  const archive = download(client, folder, { from: 0, to: folder.size }, { signal });
  try {
    for await (const { type, path, target, size, mode, body } of readEntries(archive)) {
      hash.update(JSON.stringify([type, path, target, size, mode & 0o100]));
      for await (const chunk of body) hash.update(chunk);
    }
    return hash.digest("hex");
  } catch {
    // The folder may have been freed. Then the refusal stands.
    signal?.throwIfAborted();
    return undefined;
  }
}
