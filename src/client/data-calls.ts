// The calls for values that are kept under a name, and for the room that stored data takes.

import type { BlobsView, CopiesView, FreedView } from "../protocol/data/data-views.ts";
import type { NameDetailView, NameView } from "../protocol/data/data-views.ts";
import { SkeinError } from "../protocol/errors.ts";
import { stepHeader } from "../protocol/headers/position-text.ts";
import type { AskRoute, Query } from "./ask.ts";
import type { Caller, CallOptions } from "./calls.ts";
import type { IdempotencyKeys } from "./keys.ts";
import { pathOf, queryValues } from "./paths.ts";
import { explainOldMaster } from "./payload-calls.ts";

export interface NamesPage {
  readonly items: readonly NameView[];
  readonly total: number;
  readonly nextCursor: string | null;
}

export interface DataClient {
  /** Keeps a value. The line is as for a task's input: JSON of at most 16 KiB, or a reference to stored JSON. */
  keep(
    name: string,
    line: Uint8Array | string,
    options?: CallOptions & { readonly forMs?: number | undefined },
  ): Promise<NameView>;
  /** The line of a kept value, or undefined if the name does not exist. */
  kept(name: string, options?: CallOptions): Promise<string | undefined>;
  /** Saves a step of the task whose pass this client has. The line is as for `keep`. */
  save(step: number, line: Uint8Array | string, options?: CallOptions): Promise<void>;
  /** The step from which that task goes on, or undefined if there is none. */
  saved(
    options?: CallOptions,
  ): Promise<{ readonly step: number; readonly line: string } | undefined>;
  names(query?: Partial<Query<"names">>, options?: CallOptions): Promise<NamesPage>;
  /** Where the copies of a kept value are, and which jobs use it. */
  nameInfo(name: string, options?: CallOptions): Promise<NameDetailView>;
  removeName(name: string, options?: CallOptions): Promise<void>;
  /** Frees the stored inputs and results of a job that has ended. */
  freeResults(job: string, options?: CallOptions): Promise<FreedView>;
  payloadCopies(hash: string, options?: CallOptions): Promise<CopiesView>;
  /** How much each worker stores, and which blobs lack a copy. */
  blobs(options?: CallOptions): Promise<BlobsView>;
}

export function dataCalls(askAny: AskRoute, caller: Caller, keys: IdempotencyKeys) {
  const ask = <T>(...call: Parameters<AskRoute>) => askAny<T>(...call).catch(explainOldMaster);
  return {
    keep: async (name, lines, options = {}) => {
      const time = options.forMs === undefined ? undefined : `${Math.ceil(options.forMs)}ms`;
      const request = { params: inPath(name), query: { as: "line", for: time }, lines };
      return keys.use(options.signal, (key) => ask<NameView>("keep", { ...request, key }, options));
    },
    kept: async (name, options = {}) => {
      const request = { method: "GET", path: pathOf("kept", inPath(name), { as: "line" }) };
      try {
        const line = caller.call(request, options, (response) => response.text());
        return (await line.catch(explainOldMaster)).trimEnd();
      } catch (error) {
        const code = error instanceof SkeinError ? error.code : undefined;
        if (code === "not_found" || code === "older_copy") return undefined;
        throw error;
      }
    },
    save: async (step, lines, options) => {
      await ask("save", { params: { step }, query: { as: "line" }, lines }, options);
    },
    saved: (options = {}) => {
      const request = { method: "GET", path: pathOf("saved", {}, { as: "line" }) };
      return caller.call(request, options, async (response) => {
        const [step, line] = [response.header(stepHeader), (await response.text()).trimEnd()];
        return line === "" ? undefined : { step: Number(step), line };
      });
    },
    names: (query, options) => ask("names", { query: queryValues(query) }, options),
    nameInfo: async (name, options) => ask("nameInfo", { params: inPath(name) }, options),
    removeName: async (name, options = {}) => {
      const params = inPath(name);
      await keys.use(options.signal, (key) => ask("removeName", { params, key }, options));
    },
    freeResults: (job, options) => ask("freeResults", { params: { job } }, options),
    payloadCopies: (hash, options) => ask("payloadCopies", { params: { hash } }, options),
    blobs: (options) => ask("blobs", {}, options),
  } satisfies DataClient;
}

/** The master checks names. These few would not reach it, because they cannot be part of a URL. */
function inPath(name: string): { readonly name: string } {
  if (!/^\.{0,2}$|\p{Surrogate}/u.test(name)) return { name };
  throw new SkeinError("invalid", `${JSON.stringify(name)} cannot be the name of a value.`, {
    hint: "Use a name such as genome.fa.",
  });
}
