// Finds an `invokeAll` whose inputs differ from those that its child received, so that results would go to the wrong
// items (F16). A single invoke is identified by its name alone, like a step.
//
// The digest is part of the `child` record, so it costs no commit. It covers only what the child's job stores anyway, and
// no view shows it. It may outlive that job, so it is also salted, and too short to single out a password or a token.

import { createHash, hash } from "node:crypto";
import { withoutSpellings } from "../../protocol/data/spellings.ts";
import type { CallFacts } from "../../protocol/model/steps.ts";
import type { StepLog } from "./step-log.ts";
import type { Invocation, StepHost } from "./step-port.ts";

const saltChars = 8;
/** With 24 bits, one change in 16 million is missed. */
const digestChars = 4;
/** Inputs may share a large part, which every replay would serialize once per input. Later inputs are only counted. */
const comparedCharsMax = 16 * 1_048_576;

export class InvokeInputs {
  readonly #host: StepHost;
  readonly #log: StepLog;
  readonly #hashes = new Map<string, string | undefined>();

  constructor(host: StepHost, log: StepLog) {
    this.#host = host;
    this.#log = log;
  }

  /** Call this before the submit, whose schema may modify the inputs. The result gives the facts of the `child` record. */
  describe(invocation: Invocation): (child: string) => Pick<CallFacts, "inputs"> {
    const full = this.#hashOf(invocation);
    return (child) => (full ? { inputs: digestOf(full, child.slice(0, saltChars)) } : {});
  }

  haveChanged(invocation: Invocation): boolean {
    const recorded = this.#recorded(invocation.name);
    const full = recorded && this.#hashOf(invocation);
    return full ? digestOf(full, recorded.slice(digestChars)) !== recorded : false;
  }

  /** A retry continues an inherited child with its original inputs. If it replaces the child, a later `invoked` follows. */
  #recorded(name: string): string | undefined {
    const log = this.#log;
    const inherited = log.find("invoked", name)?.call ? log.lastInvoked(name) : undefined;
    return inherited?.call?.inputs ?? (log.find("child", name) ?? log.finished(name))?.call?.inputs;
  }

  #hashOf(invocation: Invocation): string | undefined {
    const { name, isMany } = invocation;
    if (!isMany) return undefined;
    if (!this.#hashes.has(name)) this.#hashes.set(name, hashInputs(invocation, this.#host.encode));
    return this.#hashes.get(name);
  }
}

function digestOf(full: string, salt: string): string {
  return hash("sha256", salt + full, "base64url").slice(0, digestChars) + salt;
}

/** Whether reading the inputs has no side effects. Of these, only a DataView is not iterable, and throws when it is read. */
export function isEager(list: unknown): list is Iterable<unknown> {
  return (
    Array.isArray(list) || list instanceof Set || list instanceof Map || ArrayBuffer.isView(list)
  );
}

/** Returns undefined for a lazy source, which a replay must not read: it may have side effects. */
export function hashInputs(
  { input, isMany }: Pick<Invocation, "input" | "isMany">,
  encode: StepHost["encode"],
): string | undefined {
  const list = isMany ? input : [input];
  if (!isEager(list)) return undefined;
  const sum = createHash("sha256");
  let [count, chars] = [0, 0];
  try {
    for (const one of list) {
      count++;
      if (chars > comparedCharsMax) continue;
      const json = withoutSpellings(encode(one ?? null));
      const text = json.includes("{") ? canonical(JSON.parse(json)) : json;
      chars += text.length;
      sum.update(`${text}\n`);
    }
  } catch {
    // A promise or a reference to an output has no value to compare. The submit reports an invalid input.
    return undefined;
  }
  return sum.update(String(count)).digest("hex");
}

/** Omits whatever differs between correct replays. */
function canonical(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`;
  // It comes from JSON.
  const fields = value as Record<string, unknown>;
  const { $skein: tag, of: parts } = fields;
  // A replayed error has another stack, and is masked.
  if (tag === "Error") return tag;
  // A file may have a temporary name, and a directory's hash covers modification times.
  if (tag === "File") return fields["encoding"] === "tar" ? tag : tag + canonical(fields["hash"]);
  if (typeof tag === "string" && Array.isArray(parts))
    return `${tag}[${parts.map(canonical).toSorted().join()}]`;
  const names = Object.keys(fields).toSorted();
  return `{${names.map((name) => JSON.stringify(name) + canonical(fields[name])).join()}}`;
}
