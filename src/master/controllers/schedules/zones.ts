// Checks the time zone of a schedule. Intl also takes old abbreviations, and reads BST as Bangladesh.

import { SkeinError } from "../../../protocol/errors.ts";
import type { CronProblem } from "./cron-expression.ts";

/** What people mean by the usual abbreviations, in winter and in summer. */
const meant: Readonly<Record<string, string>> = {
  BST: "Europe/London",
  "CET CEST MET MEZ MESZ": "Europe/Berlin or Europe/Paris",
  "EET EEST": "Europe/Helsinki or Europe/Athens",
  "WET WEST": "Europe/Lisbon",
  "ET EST EDT": "America/New_York",
  "CT CST CDT": "America/Chicago or Asia/Shanghai",
  "MT MST MDT": "America/Denver or America/Phoenix",
  "PT PST PDT": "America/Los_Angeles",
  "AST ADT": "America/Halifax or Asia/Riyadh",
  "NST NDT": "America/St_Johns",
  ART: "America/Argentina/Buenos_Aires",
  IST: "Asia/Kolkata, Europe/Dublin or Asia/Jerusalem",
  JST: "Asia/Tokyo",
  "AEST AEDT": "Australia/Sydney",
};

/** Node also accepts an offset such as +02:00, but that would not follow daylight saving time. */
export function checkZoneExists(name: string): void {
  if (name === "UTC" || /^[a-z]/i.test(zoneOf(name) ?? "")) return;
  const message = `Unknown time zone ${JSON.stringify(name)}.`;
  throw new SkeinError("invalid", message, { hint: hintFor(name) });
}

/** Says why a zone that exists may not be the one that its author meant. */
export function zoneProblem(name: string): CronProblem | undefined {
  const [, sign, hours] = /^Etc\/GMT([+-])([1-9]\d?)$/i.exec(name) ?? [];
  if (sign !== undefined) {
    const what = `${name} is ${hours} h ${sign === "+" ? "behind" : "ahead of"} UTC, the opposite of what its sign suggests.`;
    return { what, hint: hintFor(name), refuses: false };
  }
  if (!/^[a-z]{3}$/i.test(name) || /^(?:UTC|UCT|GMT|PRC|RO[CK])$/i.test(name)) return undefined;
  const what = `The time zone "${name}" is an abbreviation, which Node interprets as ${zoneOf(name) ?? "none"}.`;
  return { what, hint: hintFor(name), refuses: true };
}

function hintFor(name: string): string {
  const [, zones] =
    Object.entries(meant).find(([all]) => all.split(" ").includes(name.toUpperCase())) ?? [];
  return `Use a name such as ${zones ?? "Europe/Berlin, America/New_York or UTC"}.`;
}

function zoneOf(name: string): string | undefined {
  try {
    return new Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions().timeZone;
  } catch {
    // The constructor throws for a name that it does not know.
    return undefined;
  }
}
