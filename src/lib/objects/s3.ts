// A store of objects in a bucket that speaks S3. Import it dynamically, so that only `--store` loads its libraries.
//
// An unfinished multipart upload is listed as an empty object, and deleting its key aborts it. So the upload of a
// leader that crashed is cleaned up like any other unreferenced object.

import { createRequire } from "node:module";
import { asError } from "../as-error.ts";
import { mapLimited } from "../map-limited.ts";
import {
  StoreUnavailable,
  type GetOptions,
  type ListedObject,
  type ObjectBody,
  type ObjectStore,
  type Versioning,
} from "./object-store.ts";
import { elements, field, S3Http, type BucketOptions } from "./s3-http.ts";
import { S3Uploads } from "./s3-uploads.ts";
import { BadBucket } from "./s3-url.ts";
import { S3Versions } from "./s3-versions.ts";

/** Not every provider can delete many keys in one request. */
const deletesAtOnce = 16;

const listings = {
  objects: {
    query: { "list-type": "2" },
    root: "ListBucketResult",
    item: "Contents",
    next: [["continuation-token", "NextContinuationToken"]],
  },
  uploads: {
    query: { uploads: "" },
    root: "ListMultipartUploadsResult",
    item: "Upload",
    next: [
      ["key-marker", "NextKeyMarker"],
      ["upload-id-marker", "NextUploadIdMarker"],
    ],
  },
} as const;

export class S3Store implements ObjectStore {
  readonly address: string;
  readonly #prefix: string;
  readonly #http: S3Http;
  readonly #uploads: S3Uploads;
  readonly #versions: S3Versions;

  constructor(options: BucketOptions) {
    this.address = options.url.address;
    this.#prefix = options.url.prefix;
    this.#http = new S3Http(options);
    this.#uploads = new S3Uploads(this.#http);
    this.#versions = new S3Versions(this.#http, this.#prefix);
  }

  get versioning(): Versioning | undefined {
    return this.#versions.versioning;
  }

  async put(key: string, body: ObjectBody, signal?: AbortSignal): Promise<void> {
    await this.#uploads.put(key, body, signal);
    await this.#versions.poll();
  }

  async get(key: string, { range, signal }: GetOptions = {}) {
    // HTTP cannot ask for an empty range.
    const span = range && range.end > range.start && `${range.start}-${range.end - 1}`;
    const headers = span ? { range: `bytes=${span}` } : {};
    const response = await this.#http.send({ method: "GET", key, headers, signal });
    if (!response) return undefined;
    // A range cannot be verified by a hash, so a response with the wrong bytes would go unnoticed.
    const sent =
      response.headers["content-range"] ??
      `bytes 0-${Number(response.headers["content-length"]) - 1}/`;
    if (!range || String(sent).startsWith(`bytes ${span}/`)) return this.#http.bytesOf(response);
    response.body.destroy();
    if (span) throw this.#http.strange();
    return (async function* () {})();
  }

  async *list(prefix: string, signal?: AbortSignal): AsyncGenerator<ListedObject> {
    const unfinished = new Set<string>();
    for await (const { key } of this.#listed("uploads", prefix, signal)) unfinished.add(key);
    for await (const { key, xml } of this.#listed("objects", prefix, signal)) {
      unfinished.delete(key);
      yield { key, size: Number(field(xml, "Size")) };
    }
    for (const key of unfinished) yield { key, size: 0 };
  }

  async delete(keys: readonly string[], signal?: AbortSignal): Promise<void> {
    if (keys.length === 0) return;
    for await (const { key, xml } of this.#listed("uploads", "", signal)) {
      const query = { uploadId: field(xml, "UploadId") };
      if (keys.includes(key)) await this.#http.delete({ key, query, signal });
    }
    await mapLimited(keys, (key) => this.#http.delete({ key, signal }), deletesAtOnce);
  }

  /** Yields all pages or throws. After a silently incomplete listing, the leader would record objects as missing. */
  async *#listed(what: keyof typeof listings, below: string, signal: AbortSignal | undefined) {
    const { query, root, item, next } = listings[what];
    const prefix = this.#prefix + below;
    for (let markers = {}; ;) {
      // MinIO treats the prefix of uploads as a complete key, so it lists all uploads only if no prefix is given.
      const isWhole = what === "uploads" && this.#http.isMinio;
      const wanted = { ...query, ...(!isWhole && { prefix }), ...markers };
      const page = await this.#http.document({ method: "GET", query: wanted, signal }, root);
      if (what === "uploads" && !isWhole && this.#http.isMinio) continue;
      for (const xml of elements(page, item)) {
        const key = field(xml, "Key");
        if (key.startsWith(prefix)) yield { key: key.slice(this.#prefix.length), xml };
      }
      if (field(page, "IsTruncated") !== "true") return;
      const before = JSON.stringify(markers);
      markers = Object.fromEntries(next.map(([name, element]) => [name, field(page, element)]));
      if (JSON.stringify(markers) === before) throw this.#http.strange();
    }
  }
}

const chainPackage = "@aws-sdk/credential-provider-node";

/** The keys of AWS's provider chain, which renews them by itself. @throws BadBucket */
export function awsChain(
  load: (name: string) => unknown = createRequire(import.meta.url),
): BucketOptions["keys"] {
  let provide: BucketOptions["keys"];
  try {
    // The package is optional, so its types are not here.
    provide = (load(chainPackage) as { defaultProvider(): typeof provide }).defaultProvider();
  } catch (error) {
    const [why] = asError(error).message.split("\n");
    const hint = `Run \`npm install ${chainPackage}\` where Skein is installed.`;
    throw new BadBucket(`credentials=aws needs a package that cannot be loaded: ${why}.`, hint);
  }
  return () =>
    provide().catch((error: unknown) => {
      const message = `The AWS credential provider chain found no credentials for the bucket (${asError(error).name}).`;
      throw new StoreUnavailable(
        "refused",
        message,
        "Attach an IAM role to this machine or container.",
      );
    });
}
