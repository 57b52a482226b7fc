// Creates a program's `StoredFile` objects, which read their data through a master. The download code is loaded on first
// use.

import type { Client } from "../../client/index.ts";
import { closable } from "../../client/resume.ts";
import { StoredFile, type FileAccess } from "../../files/stored-file.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import type { DownloadOptions } from "./download.ts";

const makers = new WeakMap<Client, (ref: FileRef) => StoredFile>();

/** Inside a task, files are read through the worker, which may have a copy and can give a `path()`. */
export function makeFilesWith(client: Client, make: (ref: FileRef) => StoredFile): void {
  makers.set(client, make);
}

export function filesOf(
  client: Client,
  options: DownloadOptions = {},
): (ref: FileRef) => StoredFile {
  const maker = makers.get(client);
  if (maker) return maker;
  const access: FileAccess = {
    read: (ref, from, to) =>
      closable(options, async (own) =>
        (await import("./download.ts")).download(client, ref, { from, to }, own),
      ),
    save: async (...what) => (await import("./download.ts")).saveInTurn(client, ...what),
  };
  return (ref) => new StoredFile(ref, access);
}
