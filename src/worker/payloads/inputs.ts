// Resolves reference inputs (protocol/lines.ts): a stored payload, or a value that embeds results of other
// jobs. Results are spliced in as bytes. Only the slot parses them.
//
// A slot reads an input as one string, and V8 limits string length. An oversized input would crash the slot
// and be retried forever, so inputs above `inputBytesMax` are rejected here, if possible before the fetch.
//
// Many tasks share an upstream job, so fetches are deduplicated and cached.

import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import type { SmallDownloads } from "../../files/small-downloads.ts";
import { unlessAborted } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import type { ResponseBody as Body } from "../../lib/http/response-body.ts";
import type { Log } from "../../lib/log.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { hashPattern, jobIdPattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import {
  filesIn,
  isReferenceLine,
  type OutputRef,
  type ReferenceLine,
} from "../../protocol/lines.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { StdinPiece } from "../../protocol/model.ts";
import {
  inputCount,
  joined,
  referenceIn,
  spliced,
  tooLarge,
  type Count,
} from "../sessions/splice.ts";
import { busyController } from "./busy-signal.ts";
import { GoneError, type MasterHttp, type MasterRequest } from "./master-http.ts";
import { NoInputError, type WantedFile } from "./task-files.ts";

export type ResolvedInput =
  | { readonly kind: "input"; readonly input: Uint8Array }
  /** The referenced data no longer exists. The attempt ends with payload_gone. */
  | { readonly kind: "gone"; readonly message: string }
  /** No peer can send a blob now, or there is no space for it. The attempt ends with no_input. */
  | { readonly kind: "away"; readonly message: string; readonly hash: string }
  /** No slot could read the input. The attempt ends with bad_input. */
  | { readonly kind: "too large"; readonly message: string };

/**
 * Resolves a reference line (protocol/lines.ts) and returns a cancel function. `done` may be called
 * synchronously.
 */
export type ResolveInput = (
  job: JobDescriptor,
  line: Uint8Array,
  done: (resolved: ResolvedInput) => void,
) => () => void;

/** Reads blobs from this worker's disk, or from other workers. */
export interface BlobSource {
  /** While this is false, blobs come through the leader. */
  readonly isOn: boolean;
  /** @throws NoInputError */
  bytes(blob: WantedFile, signal: AbortSignal): Promise<Uint8Array>;
}

export interface NamedPayloads {
  /** Stored values, which are read before the task starts. */
  readonly values: readonly WantedFile[];
  readonly files: readonly WantedFile[];
}

const cacheBytesDefault = 64 * 1024 * 1024;
const newline = 10;

type Read = (body: Body) => Promise<Uint8Array>;
type Load = (signal: AbortSignal) => Promise<Uint8Array>;

interface Cached {
  readonly bytes: Promise<Uint8Array>;
  /** 0 until the fetch completes. */
  size: number;
  /** The number of waiting attempts. The fetch is aborted when none is left. */
  waiting: number;
  readonly stop: AbortController;
}

export class InputResolver {
  readonly #http: MasterHttp;
  readonly #log: Log;
  readonly #blobs: BlobSource | undefined;
  /** Keyed by path, least recently used first. */
  readonly #cache = new Map<string, Cached>();
  /** The shared requests in flight, keyed by the hashes that they may return. */
  readonly #arriving = new Map<string, Promise<void>>();
  readonly #cacheBytesMax: number;
  #cacheBytes = 0;

  constructor(http: MasterHttp, log: Log, blobs?: BlobSource, cacheBytesMax = cacheBytesDefault) {
    this.#cacheBytesMax = cacheBytesMax;
    this.#blobs = blobs;
    this.#http = http;
    this.#log = log;
  }

  readonly resolve: ResolveInput = (job, line, done) => {
    const stop = new AbortController();
    void this.#answer(job, line, stop.signal, done);
    return () => stop.abort(new Error("the attempt was withdrawn"));
  };

  /** Never rejects. An input that cannot be resolved ends the attempt. */
  async #answer(
    job: JobDescriptor,
    line: Uint8Array,
    signal: AbortSignal,
    done: (resolved: ResolvedInput) => void,
  ): Promise<void> {
    let resolved: ResolvedInput;
    // If one part fails, abort the other fetches.
    const fetching = busyController(signal);
    try {
      resolved = { kind: "input", input: await this.#bytesOf(referenceIn(line), fetching.signal) };
    } catch (error) {
      if (signal.aborted) return;
      this.#log.warn("an input cannot be resolved", { job: job.id, error });
      const { message } = asError(error);
      if (error instanceof NoInputError) resolved = { kind: "away", message, hash: error.hash };
      else resolved = { kind: error instanceof SkeinError ? "too large" : "gone", message };
    }
    fetching.abort(new Error("input resolution has finished"));
    if (!signal.aborted) done(resolved);
  }

  async #bytesOf(reference: ReferenceLine, signal: AbortSignal): Promise<Uint8Array> {
    const count = inputCount();
    if ("stored" in reference) {
      count(reference.stored.size);
      return withoutLineEnd(await this.payload(reference.stored, signal));
    }
    const parts = reference.refs.map((ref) => this.#results(ref, signal, count));
    return spliced(reference.value, await Promise.all(parts));
  }

  /** Lists the payloads that an input names, without fetching them. */
  async named(input: Uint8Array, signal: AbortSignal): Promise<NamedPayloads> {
    const reference = isReferenceLine(input) ? referenceIn(input) : undefined;
    const refs = reference && "refs" in reference ? reference.refs : [];
    const results = await Promise.all(refs.map((ref) => this.#resultLines(ref, signal)));
    const lines = [input, ...results.flat()];
    const references = lines.filter(isReferenceLine).map(referenceIn);
    return {
      values: references.flatMap((one) => ("stored" in one ? [one.stored] : [])),
      files: lines.flatMap((line) => filesIn(line)),
    };
  }

  /** Returns the JSON of a kept value. A name can get a new value at any time, so it is never cached. */
  async kept(name: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const path = `/v1/data/${encodeURIComponent(name)}?as=line`;
    const request = { path, method: "GET", leaderOnly: true, signal } as const;
    const answer = await this.#http.request(request, bytesIn);
    if (answer.kind === "gone") return undefined;
    if (answer.kind === "refused") throw new SkeinError("bad_request", answer.message);
    return this.#line(withoutLineEnd(answer.value), signal);
  }

  /**
   * Like `payload`, for a small file. If it must be fetched, the request also prefetches the small files in `likely`.
   */
  async smallPayload(
    file: WantedFile,
    { downloads, likely }: { downloads: SmallDownloads; likely: () => readonly WantedFile[] },
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const isLacking = ({ hash, size }: WantedFile) =>
      size <= limits.blobBytesAbove && !this.#cache.has(pathOf(hash)) && !this.#arriving.has(hash);
    for (const one of isLacking(file) ? [file, ...likely()] : []) {
      if (isLacking(one)) this.#arriving.set(one.hash, this.#fetchShared(one, downloads));
    }
    const arriving = this.#arriving.get(file.hash);
    if (arriving) await unlessAborted(arriving, signal);
    return this.payload(file, signal);
  }

  async #fetchShared({ hash, size }: WantedFile, downloads: SmallDownloads): Promise<void> {
    const bytes = (await downloads.add(hash, size))?.get(hash);
    this.#arriving.delete(hash);
    const path = pathOf(hash);
    if (!bytes || this.#cache.has(path)) return;
    this.#cache.set(
      path,
      this.#fetch(path, async () => bytes),
    );
  }

  payload({ hash, size }: WantedFile, signal: AbortSignal): Promise<Uint8Array> {
    if (!hashPattern.test(hash)) throw new GoneError(`${hash} is not a valid hash`);
    const path = pathOf(hash);
    const blobs = this.#blobs;
    if (blobs?.isOn && size > limits.blobBytesAbove) {
      return this.#cached(path, signal, (stop) => blobs.bytes({ hash, size }, stop));
    }
    return this.#requested({ path, method: "GET" }, signal, async (body) => {
      const bytes = await bytesIn(body);
      const found = createHash("sha256").update(bytes).digest("hex");
      if (found !== hash) throw new Error(`payload hash mismatch: expected ${hash}, got ${found}`);
      return bytes;
    });
  }

  /** A JSON array of all results of a job, or the one result of a task. */
  async #results(ref: OutputRef, signal: AbortSignal, count: Count): Promise<Uint8Array> {
    const lines = await this.#resultLines(ref, signal);
    for (const line of lines) {
      checkResult(ref.job, line);
      count(sizeOf(line));
    }
    const values = await Promise.all(lines.map((line) => this.#line(line, signal)));
    return (ref.task === undefined ? undefined : values[0]) ?? joined(values);
  }

  async #resultLines({ job, task }: OutputRef, signal: AbortSignal): Promise<Uint8Array[]> {
    if (!jobIdPattern.test(job)) throw new GoneError(`${job} is not a valid job id`);
    const query = new URLSearchParams({
      ...(task !== undefined && { from: String(task) }),
      ...(this.#blobs?.isOn && { blobs: "refs" }),
    }).toString();
    const path = `/v1/jobs/${job}/results${query && `?${query}`}`;
    const request = { path, method: "GET", leaderOnly: true } as const;
    if (task === undefined) return linesOf(await this.#requested(request, signal, bytesIn));
    const line = await this.#requested(request, signal, firstLineIn);
    if (line.length === 0) throw new GoneError(`${job}/${task} has no result`);
    return [line];
  }

  /** A result may itself be stored. */
  async #line(line: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    if (!isReferenceLine(line)) return line;
    const reference = referenceIn(line);
    if ("stored" in reference) return this.#bytesOf(reference, signal);
    throw new GoneError("a result refers to another job");
  }

  #requested(request: MasterRequest, signal: AbortSignal, read: Read): Promise<Uint8Array> {
    return this.#cached(request.path, signal, async (stop) => {
      const answer = await this.#http.request({ ...request, signal: stop }, read);
      if (answer.kind !== "ok") throw new GoneError(answer.message);
      return answer.value;
    });
  }

  async #cached(path: string, signal: AbortSignal, load: Load): Promise<Uint8Array> {
    signal.throwIfAborted();
    const known = this.#cache.get(path) ?? this.#fetch(path, load);
    this.#cache.delete(path);
    this.#cache.set(path, known);
    known.waiting++;
    const leave = (): void => {
      if (--known.waiting > 0 || known.size > 0) return;
      this.#cache.delete(path);
      known.stop.abort(signal.reason);
    };
    signal.addEventListener("abort", leave, { once: true });
    try {
      return await known.bytes;
    } finally {
      signal.removeEventListener("abort", leave);
      if (!signal.aborted) known.waiting--;
    }
  }

  #fetch(path: string, load: Load): Cached {
    const stop = new AbortController();
    const bytes = load(stop.signal);
    const cached: Cached = { bytes, size: 0, waiting: 0, stop };
    bytes.then(
      ({ length }) => {
        if (this.#cache.get(path) !== cached) return;
        cached.size = Math.max(1, length);
        this.#cacheBytes += cached.size;
        this.#evict();
      },
      () => {
        if (this.#cache.get(path) === cached) this.#cache.delete(path);
      },
    );
    return cached;
  }

  #evict(): void {
    for (const [path, cached] of this.#cache) {
      if (this.#cacheBytes <= this.#cacheBytesMax) return;
      if (cached.size === 0) continue;
      this.#cache.delete(path);
      this.#cacheBytes -= cached.size;
    }
  }
}

function pathOf(hash: string): string {
  return `/v1/payloads/${hash}`;
}

/** The size of the result that a line contains or refers to. */
function sizeOf(line: Uint8Array): number {
  if (!isReferenceLine(line)) return line.length;
  const reference = referenceIn(line);
  return "stored" in reference ? reference.stored.size : line.length;
}

/** If the master lacks a result, it sends the reason in place of the result. */
function checkResult(job: string, line: Uint8Array): void {
  const note: object = isReferenceLine(line) ? referenceIn(line) : {};
  const { task, state, gone, error } = note as MissingResult; // see the results route
  if (task === undefined) return;
  const why = error ? `: ${error.message}` : "";
  const remedy =
    state !== "unfinished" && !gone
      ? `. An input keeps referring to that task, even if job ${job} is retried. Submit a new job with the results of that retry.`
      : "";
  throw new GoneError(`${job}/${task} has no result${why}${remedy}`);
}

interface MissingResult {
  readonly task?: number;
  readonly state?: string;
  readonly gone?: boolean;
  readonly error?: { readonly message: string };
}

async function bytesIn(body: Body): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body) {
    size += chunk.length;
    if (size > limits.inputBytesMax) throw tooLarge();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Reads only the first line, because millions may follow. */
async function firstLineIn(body: Body): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of body) {
    const end = chunk.indexOf(newline);
    chunks.push(end < 0 ? chunk : chunk.subarray(0, end));
    if (end >= 0) break;
  }
  return Buffer.concat(chunks);
}

function linesOf(bytes: Uint8Array): Uint8Array[] {
  const lines: Uint8Array[] = [];
  let from = 0;
  for (let end = bytes.indexOf(newline); end >= 0; end = bytes.indexOf(newline, from)) {
    lines.push(bytes.subarray(from, end));
    from = end + 1;
  }
  if (from < bytes.length) lines.push(bytes.subarray(from));
  return lines;
}

function withoutLineEnd(bytes: Uint8Array): Uint8Array {
  return bytes.at(-1) === newline ? bytes.subarray(0, -1) : bytes;
}

/** Builds a command's stdin file by streaming stored payloads into it, one after another. */
export async function fetchPieces(
  http: Pick<MasterHttp, "request">,
  pieces: readonly StdinPiece[],
  file: string,
  signal: AbortSignal,
): Promise<void> {
  await using handle = await open(file, "w");
  let start = 0;
  for (const { hash, size } of pieces) {
    // A retry overwrites the bytes of an interrupted download.
    const from = start;
    const path = pathOf(hash);
    const answer = await http.request({ method: "GET", path, signal }, async (body) => {
      const sum = createHash("sha256");
      let at = from;
      for await (const chunk of body) {
        sum.update(chunk);
        await handle.write(chunk, 0, chunk.length, at);
        at += chunk.length;
      }
      if (sum.digest("hex") !== hash) throw new Error(`payload hash mismatch: expected ${hash}`);
    });
    if (answer.kind !== "ok") {
      const message = `Could not fetch part of the command's stdin: ${answer.message}`;
      throw new SkeinError("payload_missing", message);
    }
    start += size;
  }
}
