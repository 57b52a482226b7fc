// Reads the URL of a bucket: s3://BUCKET/PREFIX?endpoint=…&region=…&style=…&credentials=aws&proxy=env.
// No error quotes the URL, because somebody may have put a key into it.

export interface BucketUrl {
  /** Names the location of the objects. Two spellings of one URL have the same address. */
  readonly address: string;
  /** The HTTP address of the bucket, without a slash at the end. */
  readonly base: string;
  /** It is empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  readonly usesAwsChain: boolean;
  /** Whether HTTPS_PROXY, HTTP_PROXY and NO_PROXY apply. */
  readonly usesProxy: boolean;
  /** The endpoint's path ends with the bucket's name, which is usually a mistake. */
  readonly endsWithBucket: boolean;
  readonly isR2: boolean;
}

/** It has the fields of a `SkeinError`, which this layer may not import. */
export class BadBucket extends Error {
  readonly code = "usage";
  readonly hint: string;

  constructor(message: string, hint: string) {
    super(message);
    this.hint = hint;
  }
}

export const keyVariables = "SKEIN_STORE_ACCESS_KEY and SKEIN_STORE_SECRET_KEY";

const parameters = new Map([
  ["endpoint", { form: /^https?:\/\/[^@?#\s]+$/, example: "https://HOST:PORT" }],
  ["region", { form: /^[\w-]+$/, example: "eu-west-1" }],
  ["style", { form: /^(path|host)$/, example: "path or style=host" }],
  ["credentials", { form: /^aws$/, example: "aws" }],
  ["proxy", { form: /^env$/, example: "env" }],
]);

/** @throws BadBucket */
export function parseBucketUrl(text: string): BucketUrl {
  if (/@|%40/.test(text)) throw bad("must not contain credentials", `Set them in ${keyVariables}.`);
  const [, bucket, path = "", search] =
    /^s3:\/\/([a-z\d][a-z\d._-]+[a-z\d])(\/[^?#]*)?(\?[^#]*)?$/.exec(text) ?? [];
  if (bucket === undefined) {
    const forms = "s3://BUCKET/PREFIX?region=REGION or s3://BUCKET/PREFIX?endpoint=https://HOST";
    throw bad("does not name a bucket", `Use ${forms}, with the bucket name in lower case.`);
  }
  const folders = path.split("/").filter(Boolean);
  if (folders.some((name) => !/^[\w=-][\w.=-]*$/.test(name))) {
    throw bad("has an invalid prefix", "Use letters, digits, dashes and slashes.");
  }
  const query = checkParameters(new URLSearchParams(search));
  const given = query.get("endpoint");
  const region = query.get("region") ?? regionOf(given ?? "");
  const endpoint =
    given ?? `https://s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  // AWS's certificate does not cover a bucket's name with a dot.
  const style = query.get("style") ?? (given !== null || bucket.includes(".") ? "path" : "host");
  const root = rootOf(endpoint, bucket);
  const base = style === "path" ? `${root}/${bucket}` : root.replace("//", `//${bucket}.`);
  if (!URL.canParse(base)) throw bad("has an invalid endpoint", "Use endpoint=https://HOST:PORT.");
  return {
    address: `s3://${[bucket, ...folders].join("/")}${given === null ? "" : `?endpoint=${root}`}`,
    base,
    prefix: folders.map((name) => `${name}/`).join(""),
    region,
    usesAwsChain: query.has("credentials"),
    usesProxy: query.has("proxy"),
    endsWithBucket: new URL(root).pathname.endsWith(`/${bucket}`),
    isR2: isR2(root),
  };
}

/** R2's dashboard shows the endpoint with the bucket at its end, but R2 has no other paths than buckets. */
function rootOf(endpoint: string, bucket: string): string {
  if (!URL.canParse(endpoint)) return "";
  const { href, origin } = new URL(endpoint);
  const root = href.replace(/\/+$/, "");
  return isR2(root) && root === `${origin}/${bucket}` ? origin : root;
}

function isR2(endpoint: string): boolean {
  return new URL(endpoint).hostname.endsWith(".r2.cloudflarestorage.com");
}

function checkParameters(query: URLSearchParams): URLSearchParams {
  for (const [name, value] of query) {
    const known = parameters.get(name);
    if (!known || query.getAll(name).length > 1) {
      const hint = `Valid parameters are ${[...parameters.keys()].join(", ")}. Set credentials in ${keyVariables}.`;
      throw bad("has an unknown or repeated parameter", hint);
    }
    if (!known.form.test(value))
      throw bad(`has an invalid value for ${name}`, `Use ${name}=${known.example}.`);
  }
  return query;
}

/** AWS, Backblaze and Wasabi have the region in the host's name. R2 and MinIO accept the default. */
function regionOf(endpoint: string): string {
  return /\/\/s3\.([a-z]{2}-[a-z-]+-\d+)\./.exec(endpoint)?.[1] ?? "us-east-1";
}

function bad(fault: string, hint: string): BadBucket {
  return new BadBucket(`The --store URL ${fault}.`, hint);
}
