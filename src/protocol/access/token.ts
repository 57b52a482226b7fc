// The text of a token (D3): `skn_`, then a 16-byte secret and a 16-byte pin in base64url. The pin is the
// fingerprint of the cluster's key. The cluster's own token has another form, and no pin. A task token
// is a token that is followed by the attempt that it belongs to, as in `skn_….7.0.1`.

// Node and browsers both have these, but this layer compiles without the types of either.
declare const crypto: { getRandomValues(bytes: Uint8Array): Uint8Array };
declare function atob(base64: string): string;
declare function btoa(bytes: string): string;

export interface TokenParts {
  readonly secret: Uint8Array;
  /** In hex. It is undefined if the cluster has no key, or if the token is for a proxy that terminates TLS. */
  readonly pin: string | undefined;
  /** Only a task token has this. */
  readonly taskToken?: TaskTokenClaims;
}

export interface TaskTokenClaims {
  /** The job's number. */
  readonly job: number;
  readonly task: number;
  readonly attempt: number;
}

export const tokenPrefix = "skn_";
/** A command with a task token has the address of that task token in this variable, too. */
export const taskTokenUrlName = "SKEIN_PASS_URL";
export const secretBytes = 16;
const noPin = /* @__PURE__ */ "0".repeat(32);
/** The last character carries two unused bits, which must be zero so that a token has one spelling. */
const shape = /^skn_([\w-]{42}[AEIMQUYcgkosw048])((?:\.(?:0|[1-9]\d{0,14})){3})?$/;

/** Makes a token with a new secret. Only its holder ever needs the text: masters get the hash. */
export function newToken(pin: string | undefined): string {
  return formatToken({ secret: crypto.getRandomValues(new Uint8Array(secretBytes)), pin });
}

export function formatToken({ secret, pin = noPin, taskToken }: TokenParts): string {
  const pinBytes = (pin.match(/../g) ?? []).map((pair) => Number.parseInt(pair, 16));
  const base64 = btoa(String.fromCharCode(...secret, ...pinBytes));
  const text = tokenPrefix + base64.replaceAll("+", "-").replaceAll("/", "_").replace("=", "");
  return taskToken ? [text, taskToken.job, taskToken.task, taskToken.attempt].join(".") : text;
}

/** Returns undefined for any other text, such as the cluster's own token. */
export function parseToken(text: string): TokenParts | undefined {
  const [, body, numbers] = shape.exec(text) ?? [];
  if (body === undefined) return undefined;
  const base64 = body.replaceAll("-", "+").replaceAll("_", "/");
  // Each attempt with children has a task token of its own, so this is a hot path.
  const chars = atob(base64);
  const bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  const pin = toHex(bytes.subarray(secretBytes));
  const parts = { secret: bytes.slice(0, secretBytes), pin: pin === noPin ? undefined : pin };
  if (numbers === undefined) return parts;
  const [, job = 0, task = 0, attempt = 0] = numbers.split(".").map(Number);
  return { ...parts, taskToken: { job, task, attempt } };
}

/** Whether `parseToken` would accept it. */
export function isWellFormed(text: string): boolean {
  return shape.test(text);
}

/** What `parseToken` would find, without decoding the token. A producer's bundle needs only this. */
export function tokenTraits(text: string): {
  readonly hasPin: boolean;
  readonly isTaskToken: boolean;
} {
  const [, body, numbers] = shape.exec(text) ?? [];
  // The pin begins in the middle of a character, and no pin is all zeros.
  return { hasPin: !!body && !/[AQgw]A{21}$/.test(body), isTaskToken: !!numbers };
}

export function toHex(bytes: Uint8Array): string {
  let hex = "";
  for (const byte of bytes) hex += (byte < 16 ? "0" : "") + byte.toString(16);
  return hex;
}
