// Says what to write instead of an option or an argument that a call does not know.

import { nearest } from "../text.ts";
import { isLiteral, type AnyNames, type AnyShape } from "./signature.ts";

export interface Place {
  readonly signature: readonly AnyShape[];
  /** The index of the argument. */
  readonly at: number;
  /** The path within that argument, such as "" or "retry.". */
  readonly path: string;
}

export function ordinal(at: number): string {
  return ["first", "second", "third", "fourth", "fifth"][at] ?? `${at + 1}th`;
}

export function adviceFor(
  name: string,
  known: AnyNames,
  place: Place,
): { readonly text: string; readonly isSpecific: boolean } {
  const valid = Object.keys(known).filter((one) => known[one]);
  const near = nearest(name, valid) ?? valid.find((one) => lettersOf(one) === lettersOf(name));
  const specific = moveAdvice(name, place) ?? (near && `Did you mean ${place.path}${near}?`);
  const text = specific ?? `Use one of ${valid.map((one) => place.path + one).join(", ")}.`;
  return { text, isSpecific: specific !== undefined };
}

/** Two swapped letters are too large a part of a short name for `nearest`. */
const lettersOf = (name: string) => name.split("").toSorted().join("");

/** For an argument that is surplus, or of the wrong kind. */
export function adviceForArgument(value: unknown, place: Place): string {
  const shape = place.signature[place.at];
  const isSignal = "aborted" in Object(value);
  if (typeof shape === "object")
    return isSignal && "signal" in shape
      ? "Write { signal }."
      : `Name the option, which is one of ${Object.keys(shape).join(", ")}.`;
  const options = isLiteral(value) ? Object.keys(value) : isSignal ? ["signal"] : [];
  const moves = options.slice(0, 5).flatMap((name) => moveAdvice(name, place) ?? []);
  return moves.join(" ") || (shape ? "Pass the value itself." : "Remove it.");
}

/** Finds another place in the same call that has this option, and prefers the least nested one. */
function moveAdvice(name: string, { signature }: Place): string | undefined {
  const open = signature.map((shape, at) => ({
    shape,
    path: "",
    where: `the ${ordinal(at)} argument`,
  }));
  for (const { shape, path, where } of open) {
    if (typeof shape !== "object") continue;
    for (const [key, inner] of Object.entries<boolean | AnyShape>(shape)) {
      if (key === name && inner) return `Pass ${path}${name} in ${where}.`;
      if (typeof inner !== "object") continue;
      if (!Array.isArray(shape)) open.push({ shape: inner, path: `${path}${key}.`, where });
      else
        open.push({ shape: inner, path: "", where: `each item of ${path.slice(0, -1) || where}` });
    }
  }
  return undefined;
}
