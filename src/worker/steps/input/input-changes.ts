// Lists how a parsed input differs from the given one, and rebuilds it from that list.
//
// A schema may decrypt a secret. So text that has replaced other text is listed only as a salted hash. So is text
// with a secret of the environment, and whatever could not be rebuilt, such as an instance.

import { isDeepStrictEqual } from "node:util";
import { fromBase64, isBuffer, toBase64 } from "../../../values/binary.ts";
import { typeOf } from "../../../values/inspect.ts";
import { InputField, normalized } from "./input-field.ts";
import { depthMax, isList, itemsOf, kindOf, listOf, ownField } from "./input-parts.ts";
import type { ListKind } from "./input-parts.ts";
import { PartHashes } from "./part-hashes.ts";

export type Path = readonly string[];

/**
 * A container precedes its parts. Stored records have this layout, in which the second element is null unless it is
 * the plain value.
 */
export type Change =
  | readonly [path: Path, value: string | number | boolean | null, kind?: undefined]
  | readonly [path: Path, ms: number, kind: "date"]
  | readonly [path: Path, value: null, kind: "undefined" | "object" | "instance"]
  | readonly [path: Path, value: null, kind: ListKind, length: number]
  | readonly [path: Path, value: null, kind: "bigint" | "number" | "hash", text: string]
  | readonly [path: Path, value: null, kind: "bytes", type: string, base64: string];

export interface FoundChange {
  readonly change: Change;
  /**
   * A default fills a position where the input has no value. A conversion, such as a trim, depends only on the given
   * value.
   */
  readonly origin: "default" | "conversion" | "other";
}

/** Placeholders in a rebuilt input for the parts that only the schema can create. */
export class HashedPart {
  readonly hash: string;
  constructor(hash: string) {
    this.hash = hash;
  }
}
export class InstanceFields {
  [name: string]: unknown;
}

/** Parts that are shared could otherwise make the walk exponential. */
const changesMax = 200_000;

/** Call it before the function can change its input. It never throws. */
export function changesBetween(given: unknown, parsed: unknown) {
  const search = new ChangeSearch(given, parsed);
  try {
    search.compare(given, parsed);
    return { found: search.found, isComplete: search.found.length < changesMax };
  } catch {
    // A getter that throws must not fail the job.
    return { found: search.found, isComplete: false };
  }
}

class ChangeSearch {
  readonly found: FoundChange[] = [];
  readonly #root: InputField;
  readonly #hashes: PartHashes;
  /** The position of a list's item is a number. */
  readonly #path: (string | number)[] = [];
  readonly #owners: unknown[] = [];

  constructor(given: unknown, parsed: unknown) {
    this.#root = new InputField([given, parsed]);
    this.#hashes = new PartHashes(() => given);
  }

  compare(before: unknown, value: unknown): void {
    if (value === before || this.found.length >= changesMax) return;
    const [was, kind] = [kindOf(before), kindOf(value)];
    // The fields of any other instance, such as a decimal's digits, are only valid together.
    const isEntity = was === "object" && kind === "instance" && hasPublicFields(value);
    const isKept = isList(kind) ? isList(was) : was === "object" && (kind === "object" || isEntity);
    const isContainer = isKept || isList(kind) || kind === "object";
    if (!isContainer && was === kind && isDeepStrictEqual(before, value)) return;
    if (!isContainer && isConversion(before, value)) return this.#addLeaf(value, "conversion");
    const isEndless = this.#owners.includes(value) || this.#owners.length >= depthMax;
    if (isEndless || (!isKept && this.#mayBeSecret(before, value))) return this.#addHash(value);
    if (!isContainer) return this.#addLeaf(value, (before ?? null) === null ? "default" : "other");
    this.#owners.push(value);
    if (isList(kind)) this.#compareItems(before, value, kind);
    else this.#compareFields(isKept ? before : undefined, Object(value), isEntity);
    this.#owners.pop();
  }

  #compareItems(before: unknown, list: unknown, kind: ListKind): void {
    const [old, items] = [itemsOf(before), itemsOf(list)];
    const start = this.found.length;
    if (kind !== kindOf(before) || items.length !== old.length)
      this.#add([this.#here(), null, kind, items.length]);
    for (let i = 0; i < items.length; i++) this.#compareAt(i, old[i], items[i]);
    // A rebuilt Map cannot hold a placeholder in place of a pair.
    const isHashedItem = ({ change: [path, , how] }: FoundChange) =>
      how === "hash" && path.length === this.#path.length + 1;
    if (kind !== "map" || !this.found.slice(start).some(isHashedItem)) return;
    this.found.length = start;
    this.#addHash(list);
  }

  #compareFields(before: unknown, owner: object, isEntity: boolean): void {
    if (isEntity || !before) this.#add([this.#here(), null, isEntity ? "instance" : "object"]);
    for (const name of Object.keys(owner))
      this.#compareAt(name, ownField(before, name), Reflect.get(owner, name));
    for (const name of Object.keys(before ?? {}))
      if (!Object.hasOwn(owner, name)) this.#compareAt(name, ownField(before, name), undefined);
  }

  #compareAt(key: string | number, before: unknown, value: unknown): void {
    this.#path.push(key);
    this.compare(before, value);
    this.#path.pop();
  }

  #mayBeSecret(before: unknown, value: unknown): boolean {
    if (this.#hashes.hasSecret(value)) return true;
    const field = this.#path.reduce((outer, key) => outer.at(key), this.#root);
    return field.hasReplacedText(before, value);
  }

  #addLeaf(value: unknown, origin: FoundChange["origin"]): void {
    const change = leafChange(this.#here(), value);
    if (change) this.#add(change, origin);
    else this.#addHash(value);
  }

  #addHash(value: unknown): void {
    this.#add([this.#here(), null, "hash", this.#hashes.of(value)]);
  }

  #add(change: Change, origin: FoundChange["origin"] = "other"): void {
    this.found.push({ change, origin });
  }

  #here(): Path {
    return this.#path.map(String);
  }
}

function hasPublicFields(instance: unknown): boolean {
  return typeOf(instance) === "Object" && Object.keys(Object(instance)).length > 0;
}

/** Whether the value is only another form of the text or the number before it. */
export function isConversion(before: unknown, value: unknown): boolean {
  if (value === undefined) return true;
  if (typeof before !== "string" && typeof before !== "number") return false;
  if (kindOf(value) === "date") return Number(value) === new Date(before).getTime();
  if (typeof value === "object" || typeof value === "function") return false;
  return value === Number(before) || normalized(String(Object(value))) === normalized(`${before}`);
}

function leafChange(path: Path, value: unknown): Change | undefined {
  if (value === null || typeof value === "string" || typeof value === "boolean")
    return [path, value];
  if (value === undefined) return [path, null, "undefined"];
  if (typeof value === "bigint") return [path, null, "bigint", `${value}`];
  if (typeof value === "number")
    return Number.isFinite(value) ? [path, value] : [path, null, "number", `${value}`];
  const kind = kindOf(value);
  if (kind === "date" && !Number.isNaN(Number(value))) return [path, Number(value), kind];
  if (kind !== "bytes") return undefined;
  return [path, null, kind, isBuffer(value) ? "Buffer" : typeOf(value), toBase64(Object(value))];
}

/** The parsed input, with placeholders for its hashed parts and its instances. All paths share their first `depth` keys. */
export function withChanges(given: unknown, changes: readonly Change[], depth = 0): unknown {
  const [first] = changes;
  if (!first) return given;
  const own = first[0].length === depth ? first : undefined;
  const kind = own ? own[2] : kindOf(given);
  if (own && !isList(kind) && kind !== "object" && kind !== "instance") return leafOf(own);
  const below = new Map<string, Change[]>();
  for (const change of changes.slice(own ? 1 : 0)) {
    const key = change[0][depth] ?? "";
    if (!below.get(key)?.push(change)) below.set(key, [change]);
  }
  const partAt = (key: string, old: unknown) => withChanges(old, below.get(key) ?? [], depth + 1);
  if (isList(kind)) {
    const old = itemsOf(given);
    const length = Number(own?.[3] ?? old.length);
    return listOf(
      kind,
      Array.from({ length }, (_, i) => partAt(`${i}`, old[i])),
    );
  }
  const fields = new Map(kindOf(given) === "object" ? Object.entries(Object(given)) : []);
  for (const name of below.keys()) fields.set(name, partAt(name, fields.get(name)));
  const made = Object.fromEntries([...fields].filter(([, value]) => value !== undefined));
  return kind === "instance" ? Object.setPrototypeOf(made, InstanceFields.prototype) : made;
}

/** Returns undefined for a container. */
export function leafOf(change: Change): unknown {
  if (change[2] === undefined) return change[1];
  if (change[2] === "date") return new Date(change[1]);
  if (change[2] === "bigint") return BigInt(change[3]);
  if (change[2] === "number") return Number(change[3]);
  if (change[2] === "bytes") return fromBase64(change[3], change[4]);
  return change[2] === "hash" ? new HashedPart(change[3]) : undefined;
}
