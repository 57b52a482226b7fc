// Warns about integers beyond 2^53 in a function's input or event. Such an integer is read as a bigint, unless JavaScript
// prints a number with the same digits. So a few of many 64-bit ids arrive as numbers, which no small test shows.

import { eachToken, isWhole } from "../data/exact-json.ts";
import { warnCaller } from "./warn-caller.ts";

/** `subject` begins the sentence, as "The input of sync" does. */
export function warnOfUnsafeIntegers(subject: string, json: string): void {
  if (!/(?:^|[^\w."])(?:9|\d\d)\d{15}/.test(json)) return;
  let previous = "";
  let where: string | undefined;
  eachToken(json, (token, at) => {
    if (where === undefined && isWhole(token) && !Number.isSafeInteger(Number(token))) {
      const isField = /:\s?$/.test(json.slice(Math.max(0, at - 2), at)) && previous.length <= 64;
      where = isField ? ` in the field ${previous}` : "";
    }
    previous = token;
  });
  if (where === undefined) return;
  warnCaller(
    `${subject} has an unsafe integer${where}. Beyond 2^53, some integers arrive as bigints and others as rounded numbers. Send it as a string.`,
  );
}
