// Signs and sends one request to a bucket, and turns each failure into a sentence with a remedy.
//
// Messages show only the code in an error's body, because providers quote the access key and the session's token.

import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { AwsV4Signer } from "aws4fetch";
import { Agent, EnvHttpProxyAgent, request, type Dispatcher } from "undici";
import { unlessAborted } from "../abort.ts";
import { asError } from "../as-error.ts";
import { Rotation } from "../rotation.ts";
import { StoreUnavailable } from "./object-store.ts";
import { BadBucket, keyVariables, type BucketUrl } from "./s3-url.ts";

export interface BucketKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export interface BucketOptions {
  readonly url: BucketUrl;
  /** It is called for each request, because keys expire or are rotated. */
  readonly keys: () => Promise<BucketKeys>;
  /** How long a request may make no progress. */
  readonly silenceMs?: number;
}

export interface S3Call {
  readonly method: keyof typeof verbs;
  /** Without a key, the call is about the bucket. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly signal: AbortSignal | undefined;
}

type Response = Dispatcher.ResponseData;

const verbs = { GET: "read", PUT: "write", POST: "write", DELETE: "deletion" };
const sliceBytes = 256 * 1024;
const documentBytesMax = 8 * 2 ** 20;
const checkEndpoint = "Check the endpoint in --store, the network and the provider's status.";

const remedies: readonly (readonly [RegExp, StoreUnavailable["kind"], string])[] = [
  [/NoSuchBucket/, "refused", "Create the bucket, or correct its name in --store."],
  [/AccessKey|Signature|Token|^401/, "refused", `Correct ${keyVariables}.`],
  [/Skewed/, "refused", "Synchronize this machine's clock."],
  [/Region|HeaderMalformed|^30/, "refused", "Specify the bucket's region or endpoint in --store."],
  [/Quota|StorageFull|^507/, "full", "Raise the bucket's quota, or add storage capacity."],
  [
    /^403/,
    "refused",
    "Allow these keys to put, get, list and delete objects, and to list and abort multipart uploads.",
  ],
  [/Timeout|Digest|^(2|5|408|429)/, "away", checkEndpoint],
];

export class S3Http {
  /** Whether the latest object that was written in one request got a version. */
  isVersioned = false;
  isMinio = false;
  readonly #options: BucketOptions;
  readonly #silenceMs: number;
  readonly #dispatcher: Dispatcher;
  #keys: Rotation<BucketKeys> | undefined;
  #signingKeys = new Map<string, ArrayBuffer>();

  constructor(options: BucketOptions) {
    this.#options = options;
    this.#silenceMs = options.silenceMs ?? 30_000;
    this.#dispatcher = dispatcherFor(options.url, this.#silenceMs);
  }

  /** Returns undefined if the key or the upload does not exist. The caller must read the body. */
  async send(call: S3Call): Promise<Response | undefined> {
    const asking = unlessAborted(this.#options.keys(), AbortSignal.timeout(this.#silenceMs));
    const keys = await this.#unbroken(asking, call);
    this.#keys ??= new Rotation(keys);
    const isRefusal = (error: unknown) =>
      error instanceof StoreUnavailable && error.kind === "refused";
    return this.#keys.use(keys, (chosen) => this.#sendWith(chosen, call), isRefusal);
  }

  async #sendWith(keys: BucketKeys, call: S3Call): Promise<Response | undefined> {
    const response = await this.#unbroken(this.#request(keys, call), call);
    this.isMinio ||= /^MinIO/i.test(String(response.headers["server"]));
    if (response.statusCode < 300) return response;
    const text = await this.#textOf(response);
    if (/^NoSuch(Key|Upload)$/.test(field(text, "Code"))) return undefined;
    throw this.#refusal(call, response, text);
  }

  /** Returns a whole XML document. S3 may answer 200 and then fail, and a proxy may answer anything. */
  async document(call: S3Call, root: string): Promise<string> {
    const response = await this.send(call);
    const text = response ? await this.#textOf(response) : "";
    if (text.includes(`</${root}>`)) return text;
    throw response && text.includes("<Error")
      ? this.#refusal(call, response, text)
      : this.strange();
  }

  /** Sends an object or a part, and returns its ETag. */
  async put(call: Omit<S3Call, "method">): Promise<string> {
    const response = await this.send({ ...call, method: "PUT" });
    const text = response && (await this.#textOf(response));
    if (response && text?.includes("<Error"))
      throw this.#refusal({ method: "PUT" }, response, text);
    const etag = response?.headers["etag"];
    if (typeof etag !== "string") throw this.strange();
    // A bucket whose versioning is suspended gives new objects the version "null". R2 has no versioning, but
    // returns a version for every write.
    if (!call.query && !this.#options.url.isR2)
      this.isVersioned = (response?.headers["x-amz-version-id"] ?? "null") !== "null";
    return etag;
  }

  async delete(call: Omit<S3Call, "method">): Promise<void> {
    const response = await this.send({ ...call, method: "DELETE" });
    if (response) await this.#textOf(response);
  }

  async *bytesOf({ body }: Response): AsyncGenerator<Uint8Array> {
    try {
      yield* body;
    } catch (error) {
      throw this.#broken(error);
    }
  }

  strange(): StoreUnavailable {
    return this.#failure(
      "away",
      "returned an invalid S3 response",
      this.#ifNamedTwice() ?? checkEndpoint,
    );
  }

  #unbroken<T>(work: Promise<T>, { signal }: S3Call): Promise<T> {
    return unlessAborted(work, signal).catch((error) => {
      throw this.#broken(error);
    });
  }

  /** Such an endpoint is not refused, because a proxy may serve a bucket under a path with the same name. */
  #ifNamedTwice(): string | undefined {
    if (!this.#options.url.endsWithBucket) return undefined;
    return "The endpoint in --store ends with the bucket's name. Remove the name from the endpoint.";
  }

  async #request(keys: BucketKeys, call: S3Call): Promise<Response> {
    const { method, key, query = {}, headers, body, signal } = call;
    const { base, prefix, region } = this.#options.url;
    const path = key === undefined ? "" : `/${prefix}${key}`.replace(/[^/]+/g, encodeURIComponent);
    const search = Object.entries(query).map((pair) => pair.map(encodeURIComponent).join("="));
    if (this.#signingKeys.size > 8) this.#signingKeys = new Map();
    const signed = await new AwsV4Signer({
      ...keys,
      sessionToken: keys.sessionToken ?? "",
      method,
      url: `${base}${path}${search.length > 0 ? "?" : ""}${search.join("&")}`,
      headers: { ...headers, ...(body && (await headersOf(body))) },
      service: "s3",
      region,
      cache: this.#signingKeys,
    }).sign();
    const response = await request(signed.url, {
      method,
      headers: Object.fromEntries(signed.headers),
      // Each slice that is sent counts as progress, so a slow link causes no timeout.
      body: body?.length ? Readable.from(slicesOf(body)) : null,
      signal: signal ?? null,
      dispatcher: this.#dispatcher,
    });
    // The body may fail before it is read. The reader then gets the error.
    response.body.on("error", () => {});
    return response;
  }

  async #textOf(response: Response): Promise<string> {
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    for await (const piece of this.bytesOf(response)) {
      if ((bytes += piece.length) > documentBytesMax) throw this.strange();
      pieces.push(piece);
    }
    return Buffer.concat(pieces).toString();
  }

  #refusal({ method }: Pick<S3Call, "method">, { statusCode, headers }: Response, text: string) {
    const why = `${statusCode} ${field(text, "Code").slice(0, 60)}`.trim();
    const [, kind = "refused", todo = checkEndpoint] =
      remedies.find(([form]) => form.test(why)) ?? [];
    const region = String(headers["x-amz-bucket-region"] ?? field(text, "Region"));
    const isElsewhere = statusCode <= 400 && region !== "" && region !== this.#options.url.region;
    const what = `${kind === "away" ? "failed" : "refused"} a ${verbs[method]} (${why})`;
    const advice = (statusCode === 404 ? this.#ifNamedTwice() : undefined) ?? todo;
    return this.#failure(kind, what, isElsewhere ? `Add region=${region} to --store.` : advice);
  }

  #broken(error: unknown): StoreUnavailable {
    if (error instanceof StoreUnavailable) return error;
    // The message of a bad header would quote its value.
    const { code, name }: NodeJS.ErrnoException = asError(error);
    const why = typeof code === "string" ? code : name;
    const trust = "If its certificate is signed by a private CA, set NODE_EXTRA_CA_CERTS.";
    return this.#failure(
      "away",
      `cannot be reached (${why})`,
      /CERT|VERIFY/.test(code ?? "") ? trust : checkEndpoint + proxyAdvice(this.#options.url),
    );
  }

  #failure(kind: StoreUnavailable["kind"], what: string, todo: string): StoreUnavailable {
    return new StoreUnavailable(kind, `The bucket ${this.#options.url.address} ${what}.`, todo);
  }
}

/** A proxy is opt-in, because machines often set one for the internet, and reach their bucket directly. */
function dispatcherFor({ usesProxy }: BucketUrl, silenceMs: number): Dispatcher {
  const timeouts = { headersTimeout: silenceMs, bodyTimeout: silenceMs };
  if (!usesProxy) return new Agent(timeouts);
  try {
    return new EnvHttpProxyAgent(timeouts);
  } catch {
    // The error would quote the proxy's password.
    throw new BadBucket("HTTPS_PROXY or HTTP_PROXY is not a valid URL.", "Use http://HOST:PORT.");
  }
}

function proxyAdvice({ usesProxy }: BucketUrl): string {
  const name = ["https_proxy", "HTTPS_PROXY", "http_proxy", "HTTP_PROXY"].find(
    (one) => process.env[one],
  );
  if (name === undefined) return "";
  return usesProxy
    ? ` Also check the proxy in ${name}, and NO_PROXY.`
    : ` To connect through the proxy in ${name}, add proxy=env to --store.`;
}

/** Hashes in slices, because 16 MiB at once would hold up the leader's loop for 30 ms. */
async function headersOf(body: Uint8Array): Promise<Record<string, string>> {
  const md5 = createHash("md5");
  for (const slice of slicesOf(body)) {
    md5.update(slice);
    await new Promise(setImmediate);
  }
  return { "content-length": String(body.length), "content-md5": md5.digest("base64") };
}

function* slicesOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += sliceBytes) yield bytes.subarray(at, at + sliceBytes);
}

/** The elements that are read here have no attributes, and do not contain their own kind. */
export function elements(xml: string, name: string): string[] {
  return Array.from(
    xml.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, "gs")),
    ([, text = ""]) => text,
  );
}

const entities: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** The text of the first such element, or "". */
export function field(xml: string, name: string): string {
  const decoded = (_: string, code: string) =>
    entities[code] ?? String.fromCodePoint(Number(`0${code}`) || 63);
  return (elements(xml, name)[0] ?? "").replace(/&#?(\w{1,6});/g, decoded);
}
