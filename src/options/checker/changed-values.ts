// Finds the first part of a request's body that `JSON.stringify` would destroy. The callers of `skein/client` write
// tags themselves.

import { gettersOf, hasToJson, typeOf } from "../../values/inspect.ts";
import { stepTo } from "../../values/bad-value.ts";

/** A deeper value is probably circular, which `JSON.stringify` reports. */
const depthMax = 200;

interface Change {
  /** Absent if the search was abandoned. */
  readonly what?: string;
  readonly path: string;
}

/** The body is an argument, or the value of `option`. The result quotes no value, which could be a secret. */
export function changeByJson(body: object, option: string): string | undefined {
  const change = changeIn(body, 0);
  if (!change?.what) return undefined;
  const location = (option + change.path).replace(/^\./, "").slice(0, 100);
  return `${location || "its argument"} is ${change.what}`;
}

function changeIn(value: unknown, depth: number): Change | undefined {
  const what = lossOf(value);
  if (what) return { what, path: "" };
  if (typeof value !== "object" || value === null || hasToJson(value)) return undefined;
  if (depth > depthMax) return { path: "" };
  if (Array.isArray(value)) {
    for (const item of value) {
      const change = changeIn(item, depth + 1);
      if (change) return { ...change, path: `[]${change.path}` };
    }
    return undefined;
  }
  const lost = gettersOf(Reflect.getPrototypeOf(value)).find(
    (name) => !/^[_$]/.test(name) && !Object.hasOwn(value, name),
  );
  if (lost) return { what: "inherited, so it is lost. Send a plain object.", path: stepTo(lost) };
  for (const key of Object.keys(value)) {
    const part: unknown = Reflect.get(value, key);
    const change = part === undefined ? part : changeIn(part, depth + 1);
    if (change) return { ...change, path: stepTo(key) + change.path };
  }
  return undefined;
}

const replacements: Readonly<Record<string, string>> = {
  Set: "[...set]",
  Map: "[...map] or Object.fromEntries(map)",
  Promise: "its awaited value",
  Error: "its message",
};

function lossOf(value: unknown): string | undefined {
  if (value === undefined || (typeof value === "number" && !Number.isFinite(value)))
    return `${value}, which arrives as null. Send null or a string.`;
  if (typeof value === "function" || typeof value === "symbol")
    return `a ${typeof value}, which is lost. Send plain data.`;
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  if (Object.getPrototypeOf(value) === Object.prototype) return undefined;
  if (ArrayBuffer.isView(value))
    return "binary, and arrives as a plain object. Send base64 or an array.";
  const type = typeOf(value);
  if (type === "Date")
    return Number.isNaN(Number(value))
      ? "an invalid Date, which arrives as null. Send a valid one."
      : "a Date, which arrives as a string. Send date.toISOString().";
  if (hasToJson(value) || /^(String|Number|Boolean)$/.test(type)) return undefined;
  const name = value.constructor?.name ?? "Object";
  if (type === "Object" && (name === "Object" || Object.keys(value).length > 0)) return undefined;
  return `an instance of ${name}, whose contents are lost. Send ${replacements[type] ?? "plain data"}.`;
}
