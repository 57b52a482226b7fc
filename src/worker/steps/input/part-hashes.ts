// Hashes the parts of a parsed input that are not recorded.
//
// A secret of the environment is masked first. So a replay can use a rotated secret while the text around it is still
// verified, and a record gives no means to test guesses of a weak secret.

import { hash, randomBytes } from "node:crypto";
import { types } from "node:util";
import { orElse } from "../../../lib/untrusted.ts";
import { toBase64 } from "../../../values/binary.ts";
import { hasToJson } from "../../../values/inspect.ts";
import { maskExcept, processMask, readSecrets } from "../../secrets/process-secrets.ts";
import type { SecretMask } from "../../secrets/secret-mask.ts";
import { secretCharsMin } from "../../secrets/secret-variables.ts";
import { allPartsOf, depthMax, kindOf } from "./input-parts.ts";

/** An instance may lead to a connection, and from there to much of the process. */
const instanceDepthMax = 6;

/** Returns undefined unless the value is text or bytes with a secret. */
type Masked = (value: unknown) => string | undefined;

export class PartHashes {
  readonly #given: () => unknown;
  #current: SecretMask | undefined;
  #mask: SecretMask | undefined;
  #hasReread = false;

  /** `given` returns the entire input, as it was sent. */
  constructor(given: () => unknown) {
    this.#given = given;
  }

  of(value: unknown): string {
    return saltedHash(value, randomBytes(9).toString("base64url"), this.#masked);
  }

  matches(value: unknown, recorded: string): boolean {
    const [salt = ""] = recorded.split(".");
    // Workers before 0.12.0 masked nothing.
    if (saltedHash(value, salt, () => undefined) === recorded) return true;
    if (saltedHash(value, salt, this.#masked) === recorded) return true;
    // Under load, the mask may lag behind a rotation, which must not park the job.
    return this.#reread() && this.matches(value, recorded);
  }

  /** Under load, it may miss a secret that was set in the last milliseconds. */
  hasSecret(value: unknown): boolean {
    return this.#masked(value) !== undefined;
  }

  /** Like `hasSecret`, but it reads the environment whatever the load. */
  hasCurrentSecret(value: unknown): boolean {
    if (textOf(value).length >= secretCharsMin) this.#reread();
    return this.hasSecret(value);
  }

  /** Returns false if it has read the environment before. */
  #reread(): boolean {
    if (this.#hasReread) return false;
    readSecrets();
    this.#hasReread = true;
    this.#current = processMask();
    this.#mask = undefined;
    return true;
  }

  readonly #masked: Masked = (value) => {
    const text = textOf(value);
    if (text.length < secretCharsMin) return undefined;
    this.#current ??= processMask("output");
    if (this.#current.hide(text) === text) return undefined;
    // A secret that the caller has sent stays in the input, even when no worker recognizes it any more.
    this.#mask ??= maskExcept(allPartsOf([this.#given()]).map(textOf).join("\n"));
    const hidden = this.#mask.hide(text);
    if (hidden === text) return undefined;
    // The lines of a private key vary in number, and its last one may be too short to be masked.
    return text.includes("\n") ? "***" : hidden;
  };
}

function textOf(value: unknown): string {
  if (typeof value === "string") return value;
  return types.isUint8Array(value) ? new TextDecoder().decode(value) : "";
}

function saltedHash(value: unknown, salt: string, masked: Masked): string {
  const content = orElse(() => JSON.stringify(contentOf(value, masked)), "unreadable");
  return `${salt}.${hash("sha256", salt + content, "base64url").slice(0, 22)}`;
}

/**
 * Returns the observable content of a value. A class's name may change in a build, and its getters may have side
 * effects, so neither is used. If a schema puts a random value into a private field that neither `toJSON` nor
 * `toString` shows, a replay therefore gets a different value undetected.
 */
function contentOf(value: unknown, masked: Masked, depth = depthMax, seen = new Set()): unknown {
  const kind = kindOf(value);
  if (kind === "date") return [kind, Number(value)];
  if (kind === "bytes") return [kind, masked(value) ?? toBase64(Object(value))];
  if (kind === "function") return kind;
  if (typeof value !== "object" || value === null) return [kind, masked(value) ?? String(value)];
  if (depth === 0 || seen.has(value)) return kind;
  seen.add(value);
  const left = kind === "instance" ? Math.min(depth - 1, instanceDepthMax) : depth - 1;
  const inner = (part: unknown) => contentOf(part, masked, left, seen);
  if (kind === "instance" && hasToJson(value)) return inner(value.toJSON(""));
  if (types.isMap(value) || types.isSet(value) || Array.isArray(value))
    return [kind, Array.from<unknown, unknown>(value, inner)];
  const text = kind === "instance" ? orElse(() => String(Object(value)), "") : "";
  const names = Object.keys(value).toSorted();
  return [masked(text) ?? text, names.map((name) => [name, inner(Reflect.get(value, name))])];
}
