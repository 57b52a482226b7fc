// Implements `--at` for a command: the client makes point-in-time queries, the output begins with that time (X9), and
// suggested commands get the same `--at`.

import type { AsOf } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Suggestion } from "../text/wrap.ts";
import { parsePointInTime } from "./time-flag.ts";

/** These commands take `--at`. */
const looksBack = /^skein (status|why|(job|task|worker|queue|service|schedule) (list|get))\b/;
/** The output of these commands does not depend on the point in time. */
const isTimeless = /^skein (logs|results|incident)\b/;
const isoTime = /\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g;

export class PointInTime {
  /** The point in time as the API takes it. */
  readonly at: string;
  /** Set by the first answer. */
  asOf: AsOf | undefined;
  readonly #say: (text: string) => void;

  constructor(typed: string, now: number, say: (text: string) => void) {
    this.at = parsePointInTime(typed, "--at", now);
    this.#say = say;
  }

  readonly onAsOf = (asOf: AsOf): void => {
    if (this.asOf) return;
    this.asOf = asOf;
    for (const line of asOfLines(asOf)) this.#say(line);
  };

  /** Shows the times in a master's sentence as `--at` takes them. */
  localText(text: string): string {
    return localText(text);
  }

  localError(error: unknown): unknown {
    return localError(error);
  }

  /** Drops the commands that change something, since their reason may be gone by now. */
  steps(steps: readonly Suggestion[]): readonly Suggestion[] {
    return steps.flatMap(([what, command]): Suggestion[] => {
      const at = ` --at ${this.at.replace(".000Z", "Z")}`;
      // An option must precede an unquoted `--`.
      if (looksBack.test(command)) return [[what, command.replace(/(?<=^[^']*)(?= -- )|$/, at)]];
      return isTimeless.test(command) ? [[what, command.replace(/ -f$/, "")]] : [];
    });
  }
}

function localText(text: string): string {
  return text.replaceAll(isoTime, (iso) => local(iso).join(" "));
}

/** Shows the times in a master's error as `--at`, `--since` and `--until` take them. */
export function localError(error: unknown): unknown {
  // A usage error quotes what was typed.
  if (!(error instanceof SkeinError) || error.code === "usage") return error;
  const hint = localText(error.hint);
  return new SkeinError(error.code, localText(error.message), { ...error.details, hint });
}

function asOfLines({ time, batch, recorded, silentUntil, contradiction }: AsOf): string[] {
  const [day, clock] = local(time);
  const since = (iso: string) => (local(iso)[0] === day ? local(iso)[1] : local(iso).join(" "));
  const last = since(recorded) === clock ? "" : `, which was recorded at ${since(recorded)}`;
  const silence = silentUntil && `from ${since(recorded)} to ${since(silentUntil)}`;
  return [
    ...(contradiction ? [`${contradiction} Query another master with --url.`] : []),
    `As of ${day} ${clock}, after batch ${batch}${last}:`,
    ...(silence ? [`Nothing was recorded ${silence}. The cluster may have been down.`] : []),
  ];
}

function local(iso: string): readonly [day: string, clock: string] {
  const date = new Date(iso);
  const shown = new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString();
  return [shown.slice(0, 10), shown.slice(11, 19)];
}
